// Package metadata keeps a node up to date with the swarm's signed metadata: trust metadata, roster,
// orders, gossip keys and freeze tokens. It only transports them. verified.Keeper checks them.
package metadata

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// Config holds the dependencies of a Syncer.
type Config struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Discovery *discovery.Service
	Documents *documents.Fetcher
	// IsLeader reports whether this node is the Raft leader.
	IsLeader func() bool
	// OnRenumbered is called when an index has passed to another member.
	OnRenumbered func(member.Index)
	Log          *slog.Logger
}

// A Syncer exchanges metadata with other members.
type Syncer struct {
	Config
	Refusals Refusals
	Holdouts Holdouts

	introductions introductions
	contact       lastContact
	newcomer      chan struct{}     // signals that gossip has seen a member that is not in the roster; capacity 1
	ahead         chan envelope.Key // a member that may have other documents; capacity 1, further ones are dropped
}

// NewSyncer returns a Syncer. The node starts the Syncer's loops once the node is ready.
func NewSyncer(cfg Config) *Syncer {
	return &Syncer{Config: cfg, newcomer: make(chan struct{}, 1), ahead: make(chan envelope.Key, 1),
		introductions: introductions{last: map[member.Index]time.Time{}}}
}

// Protocols lists the protocols that the Syncer serves.
func (sy *Syncer) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		{Name: join.MetaProtocol, Bulk: true, MaxRequest: join.MaxMetaRequestBytes, Handler: sy.handlePull},
		newestOrderProtocol.Serve(sy.handleOrderRequest),
		{Name: PushProtocol, Idempotent: true, MaxRequest: maxOrderPushBytes, Handler: sy.handlePush},
		{Name: introduceProtocol, Bulk: true, Public: true, MaxRequest: join.MaxMetaReplyBytes, Handler: sy.handleIntroduction},
	}
}

// AdmitGossip reports whether gossip should accept a member. Only members in the roster are
// accepted.
func (sy *Syncer) AdmitGossip(i member.Index, _ string) bool {
	v := sy.Cluster.View()
	// Before the first order, an unknown member is the only sign of a newer roster. Large swarms
	// are excluded, because their roster would be fetched too often.
	if v.Roster != nil && int(i) >= len(v.Roster.Members) && v.Order == nil && int(i) < sy.Cluster.LargeFrom {
		async.Signal(sy.newcomer)
	}
	return v.Roster != nil && v.Roster.At(i) != nil
}

// fewAddresses is the number of addresses in a reply to a member that is up to date.
const fewAddresses = 4

// handlePull responds with the metadata that the requester lacks.
func (sy *Syncer) handlePull(_ context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	q, err := join.DecodeMetaRequest(request)
	if err != nil {
		return nil, err
	}
	v := sy.Cluster.View()
	sy.noteGeneration(peer, q)
	sy.noteOtherHistory(peer, q)
	r := join.MetaReply{Format: join.MetaFormat}
	if v.Trust != nil && v.Trust.Ref().Digest != q.Trust {
		r.Trust = v.Trust.Bundle().Encode()
	}
	if v.RosterRef.Digest != q.Roster {
		r.Roster = v.SealedRoster
	}
	if v.Order != nil {
		AddOrders(v, q, &r)
	}
	if v.HaltCounter > q.Halt {
		r.Halt = v.SealedHalt
	}
	if v.GossipKey > q.Gossip {
		r.GossipKeys, r.GossipKey = v.KeysFor(q.Gossip), v.GossipKey
	}
	most := join.MaxAddresses
	if r.Roster == nil && r.Order == nil { // an up-to-date member learns address changes from gossip
		most = fewAddresses
	}
	r.Addresses = sy.addresses(v, most)
	return canonical.Encode(r), nil
}

// noteGeneration schedules a pull from a member that has a newer generation or gossip key, or from an operator's
// laptop with another genesis of the same generation. Gossip announces neither a lower index,
// nor anything without a common gossip key.
func (sy *Syncer) noteGeneration(peer envelope.Key, q *join.MetaRequest) {
	v := sy.Cluster.View()
	m := v.Member(peer)
	isNewer := (q.Order.Generation > v.Generation() || q.Gossip > v.GossipKey) && m != nil && !cluster.IsJob(m)
	isRival := q.Order.Generation == v.Generation() && q.Genesis != v.GenesisRef && sy.Cluster.IsPerson(peer)
	if isNewer || isRival {
		sy.schedulePull(peer)
	}
}

// noteOtherHistory makes an operator's node fetch the documents of a member that may come from another
// history. An older build does not offer them, and replaces its roster as soon as it has the response.
func (sy *Syncer) noteOtherHistory(peer envelope.Key, q *join.MetaRequest) {
	v := sy.Cluster.View()
	if !sy.Cluster.OperatorNode || v.Order == nil || q.Genesis.IsZero() {
		return
	}
	if m := v.Member(peer); m != nil && m.Role != member.Operator && v.Trust.Ref() == v.Order.Trust {
		sy.Holdouts.record(time.Now(), m.Index, q.Trust, v.Order.Trust.Digest, sy.Cluster.Timing.Pull/2)
	}
	otherGenesis := q.Genesis != v.GenesisRef
	if otherGenesis && q.Roster != v.RosterRef.Digest {
		sy.Documents.WantFrom(peer, join.RosterDocument, q.Roster)
	}
	if !sy.Cluster.IsOperator(peer) && (otherGenesis && (q.Order.Generation >= v.Generation() || q.Trust != v.Trust.Ref().Digest) ||
		q.Order == v.Pointer() && q.Trust != v.Order.Trust.Digest && q.Trust != v.Trust.Ref().Digest) {
		sy.schedulePull(peer)
	}
}

func (sy *Syncer) schedulePull(peer envelope.Key) {
	select {
	case sy.ahead <- peer:
	default:
	}
}

// AddOrders adds to a reply the genesis and the orders of v that the requester lacks.
func AddOrders(v *verified.View, q *join.MetaRequest, r *join.MetaReply) {
	if v.GenesisRef != q.Genesis {
		r.Genesis = v.SealedGenesis
		q.Voters = 0
	}
	lacks := order.ChangesAfter(v.Chain, q.Voters)
	r.Chain = verified.EncodeProofs(lacks[:min(len(lacks), order.MaxChain)]...)
	if len(lacks) > order.MaxChain {
		return // the requester cannot verify the newest order yet, and requests the next changes
	}
	if v.Proven.Certificate != nil && (q.Order.Before(v.Pointer()) || v.GenesisRef != q.Genesis) {
		r.Order = verified.EncodeProofs(v.Proven)
	}
}

// addresses returns this node's address, followed by the addresses of random other members. The
// parameter most limits the total number.
func (sy *Syncer) addresses(v *verified.View, most int) []join.Address {
	out := []join.Address{}
	if self, ok := sy.Discovery.Self(v); ok {
		out = append(out, self)
	}
	all := sy.Discovery.Book.All()
	for ; len(all) > 0 && len(out) < most; all = all[1:] {
		i := rand.IntN(len(all))
		all[0], all[i] = all[i], all[0]
		if a := all[0]; v.Roster != nil && v.Roster.At(a.Member) != nil {
			out = append(out, a)
		}
	}
	return out
}
