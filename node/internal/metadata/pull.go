// Package metadata keeps a node up to date with the swarm's signed metadata: trust metadata, roster,
// orders, gossip keys and freeze tokens. It only transports them. verified.Keeper checks them.
package metadata

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/discovery"
	"github.com/starling-swarm/starling/node/internal/documents"
	"github.com/starling-swarm/starling/node/internal/rpc"
	"github.com/starling-swarm/starling/node/internal/verified"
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
	Log      *slog.Logger
}

// A Syncer exchanges metadata with other members.
type Syncer struct {
	Config
	Refusals Refusals
	newcomer chan struct{} // gossip has named a member that the roster lacks; capacity 1
}

// NewSyncer returns a Syncer. The node runs its loops when it is ready.
func NewSyncer(cfg Config) *Syncer { return &Syncer{Config: cfg, newcomer: make(chan struct{}, 1)} }

// Protocols lists the protocols that the Syncer serves.
func (sy *Syncer) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		{Name: join.MetaProtocol, Bulk: true, MaxRequest: join.MaxMetaRequestBytes, Handler: sy.handlePull},
		{Name: PushProtocol, Idempotent: true, MaxRequest: maxOrderPushBytes, Handler: sy.handlePush},
	}
}

// fewAddresses is how many addresses a member gets that has missed nothing.
const fewAddresses = 4

// handlePull hands a member what it missed.
func (sy *Syncer) handlePull(_ context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	q, err := join.DecodeMetaRequest(request)
	if err != nil {
		return nil, err
	}
	v := sy.Cluster.View()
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
	if r.Roster == nil && r.Order == nil { // who keeps up hears of moves by gossip
		most = fewAddresses
	}
	r.Addresses = sy.addresses(v, most)
	return canonical.Encode(r), nil
}

// AddOrders adds to a reply the genesis and the orders of v that the requester lacks.
func AddOrders(v *verified.View, q *join.MetaRequest, r *join.MetaReply) {
	if v.GenesisRef != q.Genesis {
		r.Genesis = v.SealedGenesis
		q.Voters = 0
	}
	for _, p := range v.Chain {
		if p.Order.Electorate.Version > q.Voters && len(r.Chain) < 64 {
			r.Chain = append(r.Chain, verified.EncodeProofs(p)...)
		}
	}
	if planted.Is("far-behind") && v.Pointer().Index > q.Order.Index+8 {
		return
	}
	if v.Proven.Certificate != nil && (q.Order.Before(v.Pointer()) || v.GenesisRef != q.Genesis) {
		r.Order = verified.EncodeProofs(v.Proven)
	}
}

// addresses is where members are, so many at most, this node first.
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

// Pull asks one member what was missed, and keeps what proves itself. addr is
// where to ask, or empty to look it up.
func (sy *Syncer) Pull(ctx context.Context, from envelope.Key, addr string) error {
	return sy.pullSince(ctx, from, addr, sy.Cluster.View().Pointer())
}

// pullSince is pull for orders after the one at since: an earlier one than is known
// asks for proof of what is known already.
func (sy *Syncer) pullSince(ctx context.Context, from envelope.Key, addr string, since order.Pointer) error {
	v := sy.Cluster.View()
	q := join.MetaRequest{Format: join.MetaFormat, Roster: v.RosterRef.Digest, Genesis: v.GenesisRef, Order: since, Halt: v.HaltCounter, Gossip: v.GossipKey}
	if v.Trust != nil {
		q.Trust = v.Trust.Ref().Digest
	}
	if v.Electorate != nil {
		q.Voters = v.Electorate.Version
	}
	ctx, cancel := context.WithTimeout(ctx, sy.Cluster.Timing.Call)
	defer cancel()
	data, err := sy.RPC.QueryBulk(ctx, from, addr, join.MetaProtocol, canonical.Encode(q), join.MaxMetaReplyBytes)
	if m := v.Member(from); m != nil {
		sy.Refusals.note(time.Now(), m.Index, err)
	}
	if err != nil {
		return err
	}
	r, err := join.DecodeMetaReply(data)
	if err != nil {
		return err
	}
	err = sy.Cluster.Keeper.Offer(ctx, r)
	for _, a := range r.Addresses {
		if a.Member != v.Self {
			// A member knows its own address best; what it says of others
			// counts only if we know nothing.
			m := sy.Cluster.View().Member(from)
			sy.Discovery.Book.Learn(a, m == nil || a.Member != m.Index)
		}
	}
	return err
}

// wantNamed asks for what the order names and this node does not have.
func (sy *Syncer) wantNamed(v *verified.View) {
	if v.Order == nil {
		return
	}
	if v.Trust == nil || v.Trust.Ref().Digest != v.Order.Trust.Digest {
		sy.Documents.Want(join.TrustDocument, v.Order.Trust.Digest)
	}
	if v.RosterRef.Epoch < v.Order.Roster.Epoch || (v.RosterRef != v.Order.Roster && sy.Cluster.Docs.Forked(v.Roster, v.RosterRef, v.Order.Roster)) {
		sy.Documents.Want(join.RosterDocument, v.Order.Roster.Digest)
	}
}

// catchUp pulls from one member: one that gossip holds alive, or else one from
// memory or from the invite.
func (sy *Syncer) catchUp(ctx context.Context) {
	v := sy.Cluster.View()
	if v.Roster != nil && v.Roster.GossipKey > v.GossipKey && sy.findGossipKey(ctx, v) {
		return
	}
	usual := sy.UsualSource(v)
	if !usual.IsZero() && (sy.Pull(ctx, usual, "") == nil || ctx.Err() != nil) {
		return
	}
	for i, key := range slices.DeleteFunc(sy.Sources(v), func(k envelope.Key) bool { return k == usual }) {
		if i == 2 || i == 1 && !usual.IsZero() { // two in all
			return
		}
		if sy.Pull(ctx, key, "") == nil || ctx.Err() != nil {
			return
		}
	}
	for _, a := range sy.Discovery.Book.All() {
		if key := v.KeyOf(a.Member); !key.IsZero() && a.Member != v.Self && sy.Pull(ctx, key, "") == nil {
			return
		}
	}
	for _, addr := range sy.Cluster.Membership.Addrs {
		if v.Member(sy.Cluster.Key()) == nil || len(sy.Cluster.Gossip.Members()) < 2 {
			if err := sy.Pull(ctx, sy.Cluster.Membership.Operator, addr); err == nil || ctx.Err() != nil {
				return
			}
		}
	}
}

// otherEvery: every so many times a robot of a large swarm asks another member what it missed,
// or two that are wrong together would ask each other for ever.
const otherEvery = 5

// Sources lists whom to ask what was missed. A small swarm asks its operators first,
// who have it first; so does a large swarm before the first order, which has all from them.
// Later that would take all their air: each robot asks somebody near.
func (sy *Syncer) Sources(v *verified.View) []envelope.Key {
	all := sy.Cluster.Candidates()
	if !sy.Cluster.IsLarge(v) || v.Order == nil {
		return all
	}
	isOperator := func(k envelope.Key) bool {
		m := v.Member(k)
		return m != nil && m.Role == member.Operator
	}
	for len(all) > 1 && isOperator(all[0]) { // they come first
		all = all[1:]
	}
	return all
}

// UsualSource is whom a robot of a large swarm mostly asks before those: a near robot to which a connection
// stands. The zero key is nobody.
func (sy *Syncer) UsualSource(v *verified.View) envelope.Key {
	if !sy.Cluster.IsLarge(v) || v.Order == nil || rand.IntN(otherEvery) == 0 {
		return envelope.Key{}
	}
	var connected []cluster.Distance
	for _, key := range sy.RPC.Bulk.Connected() {
		m := v.Member(key)
		if m == nil || m.Role == member.Operator {
			continue
		}
		if g, heard := sy.Cluster.Gossip.Lookup(m.Index); heard && g.State == gossip.Alive {
			connected = append(connected, cluster.Distance{Key: key, RoundTrip: sy.Cluster.Gossip.RoundTrip(m.Index)})
		}
	}
	if len(connected) == 0 {
		return envelope.Key{}
	}
	return cluster.ByRoundTrip(connected)[0]
}

// missingTries is how many missing members a node asks at once that misses most of the swarm.
const missingTries = 3

// pullFromMissing pulls from a member that gossip does not hold alive. It may be there all the
// same: robots that were away together while the gossip key changed hear each other and nobody
// else, and none of them knows better. Who misses most of the swarm is more likely away itself,
// and always asks. Others do as often as members are missing: so a whole swarm asks its few
// that are off once in a while, however large it is.
func (sy *Syncer) pullFromMissing(ctx context.Context) {
	v, all := sy.Cluster.View(), sy.Discovery.Book.All()
	var missing []envelope.Key
	for _, a := range all {
		row, known := sy.Cluster.Gossip.Lookup(a.Member)
		if key := v.KeyOf(a.Member); a.Member != v.Self && !key.IsZero() && (!known || row.State > gossip.Suspect) {
			missing = append(missing, key)
		}
	}
	rand.Shuffle(len(missing), func(i, j int) { missing[i], missing[j] = missing[j], missing[i] })
	if most := 2*len(missing) > len(all); most {
		missing = missing[:min(missingTries, len(missing))]
	} else if len(all) > 0 && rand.IntN(len(all)) < len(missing) {
		missing = missing[:1]
	} else {
		return
	}
	for _, key := range missing {
		err := sy.Pull(ctx, key, "")
		if err == nil || ctx.Err() != nil {
			return
		}
		sy.Log.Debug("member is missing", "peer", v.Member(key).ID, "err", err)
	}
}

// findGossipKey pulls from everybody whose address is known, operators first, until the
// gossip key of the roster is here: those who have it look dead to gossip without it.
func (sy *Syncer) findGossipKey(ctx context.Context, v *verified.View) bool {
	all := sy.Discovery.Book.All()
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	for _, operators := range []bool{true, false} {
		for _, a := range all {
			m := v.Roster.At(a.Member)
			if m == nil || a.Member == v.Self || (m.Role == member.Operator) != operators {
				continue
			}
			if err := sy.Pull(ctx, m.Key, ""); err != nil && ctx.Err() == nil {
				sy.Log.Debug("gossip key not pulled", "peer", m.ID, "err", err)
			}
			if sy.Cluster.View().GossipKey > v.GossipKey || ctx.Err() != nil {
				return true
			}
		}
	}
	return false
}

// AdmitGossip lets members of the roster into the gossip.
func (sy *Syncer) AdmitGossip(i member.Index, _ string) bool {
	v := sy.Cluster.View()
	// Before the first order nothing else tells of a newer roster. A large swarm's would be fetched too often.
	if v.Roster != nil && int(i) >= len(v.Roster.Members) && v.Order == nil && int(i) < sy.Cluster.LargeFrom {
		async.Signal(sy.newcomer)
	}
	return v.Roster != nil && v.Roster.At(i) != nil
}
