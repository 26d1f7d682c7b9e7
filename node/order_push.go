package node

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// Orders spread by gossip: a node receives a pointer, pulls the order, and then requests the
// documents that it names. In an eager swarm the orders that robots wait for are also pushed: the
// first genesis by the operator's node, the start of a rollout and each new batch by the leader.
// A push uses the control connections that reports keep open, so it takes half a round trip.
// Members that miss it, or whose build does not know the protocol, follow the gossip.
const (
	orderProtocol   = "/starling/order/1"
	orderPushFormat = 1
	// maxOrderPushBytes bounds a push. A longer one is not sent.
	maxOrderPushBytes = 64 << 10
)

// An orderPush is the request of orderProtocol; the response is empty. The receiver verifies every
// part as if it had pulled it.
type orderPush struct {
	Format  uint         `cbor:"0,keyasint"`
	Trust   []byte       `cbor:"1,keyasint"` // Trust, Roster and Genesis come together
	Roster  []byte       `cbor:"2,keyasint"`
	Genesis []byte       `cbor:"3,keyasint"`
	Order   []join.Proof `cbor:"4,keyasint"` // at most one
	Release []byte       `cbor:"5,keyasint"` // Release and Plan come with the start of a rollout
	Plan    []byte       `cbor:"6,keyasint"`
}

// pushOrders pushes what this node originates to all members that may be online.
func (n *Node) pushOrders(ctx context.Context) error {
	var pushes errgroup.Group
	pushes.SetLimit(largeSwarm) // beyond it, members follow the gossip
	for v := n.keeper.View(); ; {
		select {
		case <-ctx.Done():
			return pushes.Wait()
		case <-v.Superseded:
		}
		before := v
		if v = n.keeper.View(); !n.eager(v) {
			continue
		}
		request, err := n.encodePush(before, v)
		if err != nil {
			n.log.Debug("order not pushed", "err", err)
		}
		if request == nil {
			continue
		}
		for _, to := range n.candidates() {
			pushes.TryGo(func() error {
				err := n.redial(ctx, to, func() bool { return true }, func() error {
					_, err := n.ask(ctx, to, orderProtocol, request, 0)
					return err
				})
				if err != nil && ctx.Err() == nil {
					n.log.Debug("order not pushed", "peer", to.Short(), "err", err)
				}
				return nil
			})
		}
	}
}

// encodePush returns the push that this node owes for the step from before to v, or nil.
func (n *Node) encodePush(before, v *verified.View) (request []byte, err error) {
	p := orderPush{Format: orderPushFormat}
	replica := n.voter.replica.Load()
	switch {
	case v.Order == nil:
		return nil, nil
	case before.Order == nil && n.operator != nil && v.Self == founder:
		p.Trust, p.Roster, p.Genesis = v.Trust.Bundle().Encode(), v.SealedRoster, v.SealedGenesis
	case before.Order == nil || v.Order.Rollout == nil || replica == nil || !replica.IsLeader():
		return nil, nil
	case before.Order.Rollouts < v.Order.Rollouts:
		p.Order = verified.EncodeProofs(v.Proven)
		if p.Release, err = n.docs.Get(join.ReleaseDocument, v.Order.Rollout.Release.Digest); err != nil {
			return nil, err
		}
		if p.Plan, err = n.docs.Get(join.PlanDocument, v.Order.Rollout.Plan); err != nil {
			return nil, err
		}
	case opensBatch(before.Order.Rollout, v.Order.Rollout):
		p.Order = verified.EncodeProofs(v.Proven)
	default:
		return nil, nil
	}
	if request = canonical.Encode(p); len(request) > maxOrderPushBytes {
		return nil, fmt.Errorf("the push has %d bytes, the limit is %d", len(request), maxOrderPushBytes)
	}
	return request, nil
}

// opensBatch reports whether next lets robots update that before did not.
func opensBatch(before, next *order.Rollout) bool {
	return before != nil && before.ID == next.ID && next.Opened.Count() > before.Opened.Count()
}

// answerOrder accepts a push from a voter or an operator's node.
func (n *Node) answerOrder(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	v := n.keeper.View()
	if m := v.Member(peer); m == nil || m.Role != member.Operator && !n.voter.maySit(v, m) {
		return nil, errors.New("node: only voters and operators push orders")
	}
	var p orderPush
	if err := canonical.DecodeFormat(request, maxOrderPushBytes, "order push", orderPushFormat, &p); err != nil {
		return nil, err
	}
	if len(p.Order) > 1 {
		return nil, fmt.Errorf("order push: %w: %d orders", canonical.ErrMalformed, len(p.Order))
	}
	var refused error
	if len(p.Release) > 0 { // the documents first, because the order wakes their readers
		refused = n.keepStartDocuments(v, p.Release, p.Plan)
	}
	return nil, errors.Join(refused, n.keeper.Offer(ctx, &join.MetaReply{Trust: p.Trust, Roster: p.Roster, Genesis: p.Genesis, Order: p.Order}))
}

// keepStartDocuments verifies and stores the release and the plan of a rollout.
func (n *Node) keepStartDocuments(v *verified.View, release, plan []byte) error {
	if v.Trust == nil {
		return errors.New("no trust metadata yet")
	}
	if _, err := v.Trust.VerifyRelease(release); err != nil {
		return err
	}
	if _, _, err := rollout.OpenPlan(plan, v.Swarm, v.Roles().Plan); err != nil {
		return err
	}
	if _, err := n.docs.Put(join.ReleaseDocument, release); err != nil {
		return err
	}
	_, err := n.docs.Put(join.PlanDocument, plan)
	return err
}
