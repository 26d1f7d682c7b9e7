package metadata

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// Orders spread by gossip: a node receives a pointer, pulls the order, and then requests the
// documents that it names. In an eager swarm the orders that robots wait for are also pushed: the
// first genesis by the operator's node, the start of a rollout and each new batch by the leader.
// A push uses the control connections that reports keep open, so it takes half a round trip.
// Members that miss it, or whose build does not know the protocol, follow the gossip.
const (
	PushProtocol = "/starling/order/1"
	PushFormat   = 1
	// maxOrderPushBytes bounds a push. A longer one is not sent.
	maxOrderPushBytes = 64 << 10
)

// An OrderPush is the request of PushProtocol. The response is empty. The receiver verifies every
// part as if it had pulled it.
type OrderPush struct {
	Format  uint         `cbor:"0,keyasint"`
	Trust   []byte       `cbor:"1,keyasint"` // Trust and Roster come with Genesis; Roster may come alone
	Roster  []byte       `cbor:"2,keyasint"`
	Genesis []byte       `cbor:"3,keyasint"`
	Order   []join.Proof `cbor:"4,keyasint"` // at most one
	Release []byte       `cbor:"5,keyasint"` // Release and Plan come with the start of a rollout
	Plan    []byte       `cbor:"6,keyasint"`
}

// PushOrders pushes the orders that this node originates to all members that may be online.
func (sy *Syncer) PushOrders(ctx context.Context) error {
	var pushes errgroup.Group
	pushes.SetLimit(cluster.LargeSwarm) // members beyond the limit rely on gossip
	for v := sy.Cluster.View(); ; {
		var again <-chan time.Time
		if v.Order != nil && v.Order.Roster != v.RosterRef && sy.Cluster.IsPerson(sy.Cluster.Key()) {
			again = time.After(sy.Cluster.Timing.Call) // the voters may have been unreachable
		}
		select {
		case <-ctx.Done():
			return pushes.Wait()
		case <-again:
			sy.pushRevocation(ctx, nil, v, &pushes)
			continue
		case <-v.Superseded:
		}
		before := v
		v = sy.Cluster.View()
		if before.Order != nil && v.Order != nil && sy.Cluster.IsPerson(sy.Cluster.Key()) {
			sy.pushRevocation(ctx, before, v, &pushes)
			if v.Generation() > before.Generation() {
				sy.announceGeneration(ctx, sy.offline(v, sy.Discovery.Book.All()), &pushes)
			}
			if v.Split.Tied != before.Split.Tied { // the winning voters may not know that they are voters
				sy.announceGeneration(ctx, sy.otherVoters(v), &pushes)
			}
		}
		sy.announceGeneration(ctx, sy.leftBehind(before, v), &pushes)
		if !sy.Cluster.IsEager(v) {
			continue
		}
		request, err := sy.encodePush(before, v)
		if err != nil {
			sy.Log.Debug("cannot push the swarm state", "err", err)
		}
		if request == nil {
			continue
		}
		sy.push(ctx, &pushes, sy.Cluster.Candidates(), request)
	}
}

// push starts to send a request to the given members.
func (sy *Syncer) push(ctx context.Context, calls *errgroup.Group, members []envelope.Key, request []byte) {
	sy.RPC.PushWhile(ctx, calls, members, PushProtocol, request, func() bool { return true })
}

// pushRevocation sends a roster that revokes a voter to the other voters. A revoked leader cannot
// publish that roster, and would lead until they have pulled it. Unless before is nil, only a revocation
// since that view counts.
func (sy *Syncer) pushRevocation(ctx context.Context, before, v *verified.View, calls *errgroup.Group) {
	revoked := slices.ContainsFunc(v.Order.Electorate.Voters, func(voter order.Voter) bool {
		return v.Member(voter.Key) == nil && (before == nil || before.Member(voter.Key) != nil)
	})
	if !revoked {
		return
	}
	if request := canonical.Encode(OrderPush{Format: PushFormat, Roster: v.SealedRoster}); len(request) <= maxOrderPushBytes {
		sy.push(ctx, calls, sy.otherVoters(v), request)
	}
}

// otherVoters returns the voters that are not revoked, except for this node.
func (sy *Syncer) otherVoters(v *verified.View) (keys []envelope.Key) {
	for _, voter := range v.Order.Electorate.Voters {
		if v.Member(voter.Key) != nil && voter.Key != sy.Cluster.Key() {
			keys = append(keys, voter.Key)
		}
	}
	return keys
}

// maxLeftBehind bounds the members that a node informs when it leaves their gossip. Each informs as many again.
const maxLeftBehind = 8

// leftBehind returns nearby members that cannot read this node's announcement of a new generation, because
// that came with a gossip key that is already in use.
func (sy *Syncer) leftBehind(before, v *verified.View) []envelope.Key {
	switched := len(before.KeysInUse) > 0 && !bytes.Equal(v.KeysInUse[0], before.KeysInUse[0])
	if before.Order == nil || v.Generation() <= before.Generation() || !switched {
		return nil
	}
	online := sy.Cluster.Candidates()
	return online[:min(len(online), maxLeftBehind)]
}

// announceGeneration pulls from members that gossip does not inform. The request names the new
// generation, so they pull it in turn (see noteGeneration).
func (sy *Syncer) announceGeneration(ctx context.Context, members []envelope.Key, calls *errgroup.Group) {
	for _, key := range members {
		calls.TryGo(func() error {
			if err := sy.Pull(ctx, key, ""); err != nil && ctx.Err() == nil {
				sy.Log.Debug("cannot pull the swarm state", "peer", key.Short(), "err", err)
			}
			return nil
		})
	}
}

// encodePush returns the push request that this node must send when its view changes to v. The
// parameter before is the previous view. The result is nil if there is nothing to push.
func (sy *Syncer) encodePush(before, v *verified.View) (request []byte, err error) {
	p := OrderPush{Format: PushFormat}
	switch {
	case v.Order == nil:
		return nil, nil
	case before.Order == nil && sy.Cluster.OperatorNode && v.Self == cluster.Founder:
		p.Trust, p.Roster, p.Genesis = v.Trust.Bundle().Encode(), v.SealedRoster, v.SealedGenesis
	case before.Order == nil || v.Order.Rollout == nil || !sy.IsLeader():
		return nil, nil
	case before.Order.Rollouts < v.Order.Rollouts:
		p.Order = verified.EncodeProofs(v.Proven)
		if p.Release, err = sy.Cluster.Docs.Get(join.ReleaseDocument, v.Order.Rollout.Release.Digest); err != nil {
			return nil, err
		}
		if p.Plan, err = sy.Cluster.Docs.Get(join.PlanDocument, v.Order.Rollout.Plan); err != nil {
			return nil, err
		}
	case opensBatch(before.Order.Rollout, v.Order.Rollout):
		p.Order = verified.EncodeProofs(v.Proven)
	default:
		return nil, nil
	}
	if request = canonical.Encode(p); len(request) > maxOrderPushBytes {
		return nil, fmt.Errorf("the message with the swarm state has %d bytes, the limit is %d", len(request), maxOrderPushBytes)
	}
	return request, nil
}

// opensBatch reports whether the second state of a rollout allows more robots to update than the
// first state did.
func opensBatch(before, next *order.Rollout) bool {
	return before != nil && before.ID == next.ID && next.Opened.Count() > before.Opened.Count()
}

// handlePush accepts a push from a voter or an operator's node.
func (sy *Syncer) handlePush(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	v := sy.Cluster.View()
	if m := v.Member(peer); m == nil || m.Role != member.Operator && !sy.RPC.HasSeat(v, m) {
		return nil, errors.New("node: only voters and operators may push the swarm state")
	}
	var p OrderPush
	if err := canonical.DecodeFormat(request, maxOrderPushBytes, "order push", PushFormat, &p); err != nil {
		return nil, err
	}
	if len(p.Order) > 1 {
		return nil, fmt.Errorf("order push: %w: %d swarm states, expected at most 1", canonical.ErrMalformed, len(p.Order))
	}
	var refused error
	if len(p.Release) > 0 { // the documents first, because the order wakes their readers
		refused = sy.Documents.StoreRolloutDocuments(v, p.Release, p.Plan)
	}
	return nil, errors.Join(refused, sy.Cluster.Keeper.Offer(ctx, &join.MetaReply{Trust: p.Trust, Roster: p.Roster, Genesis: p.Genesis, Order: p.Order}))
}
