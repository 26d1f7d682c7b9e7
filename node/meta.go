package node

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// fewAddresses is how many addresses a member gets that has missed nothing.
const fewAddresses = 4

// answerMeta hands a member what it missed.
func (n *Node) answerMeta(_ context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	q, err := join.DecodeMetaRequest(request)
	if err != nil {
		return nil, err
	}
	v := n.keeper.View()
	r := join.MetaReply{Format: join.MetaFormat}
	if v.Trust != nil && v.Trust.Ref().Digest != q.Trust {
		r.Trust = v.Trust.Bundle().Encode()
	}
	if v.RosterRef.Digest != q.Roster {
		r.Roster = v.SealedRoster
	}
	if v.Order != nil {
		n.answerOrders(v, q, &r)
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
	r.Addresses = n.addresses(v, most)
	return canonical.Encode(r), nil
}

func (n *Node) answerOrders(v *verified.View, q *join.MetaRequest, r *join.MetaReply) {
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
func (n *Node) addresses(v *verified.View, most int) []join.Address {
	out := []join.Address{}
	if self, ok := n.self(v); ok {
		out = append(out, self)
	}
	all := n.addressBook.all()
	for ; len(all) > 0 && len(out) < most; all = all[1:] {
		i := rand.IntN(len(all))
		all[0], all[i] = all[i], all[0]
		if a := all[0]; v.Roster != nil && v.Roster.At(a.Member) != nil {
			out = append(out, a)
		}
	}
	return out
}

// pull asks one member what was missed, and keeps what proves itself. addr is
// where to ask, or empty to look it up.
func (n *Node) pull(ctx context.Context, from envelope.Key, addr string) error {
	return n.pullSince(ctx, from, addr, n.keeper.View().Pointer())
}

// pullSince is pull for orders after the one at since: an earlier one than is known
// asks for proof of what is known already.
func (n *Node) pullSince(ctx context.Context, from envelope.Key, addr string, since order.Pointer) error {
	v := n.keeper.View()
	q := join.MetaRequest{Format: join.MetaFormat, Roster: v.RosterRef.Digest, Genesis: v.GenesisRef, Order: since, Halt: v.HaltCounter, Gossip: v.GossipKey}
	if v.Trust != nil {
		q.Trust = v.Trust.Ref().Digest
	}
	if v.Electorate != nil {
		q.Voters = v.Electorate.Version
	}
	ctx, cancel := context.WithTimeout(ctx, n.time.call)
	defer cancel()
	data, err := n.call(ctx, from, addr, join.MetaProtocol, canonical.Encode(q), join.MaxMetaReplyBytes)
	if m := v.Member(from); m != nil {
		n.refusers.note(time.Now(), m.Index, err)
	}
	if err != nil {
		return err
	}
	r, err := join.DecodeMetaReply(data)
	if err != nil {
		return err
	}
	err = n.keeper.Offer(ctx, r)
	for _, a := range r.Addresses {
		if a.Member != v.Self {
			// A member knows its own address best; what it says of others
			// counts only if we know nothing.
			m := n.keeper.View().Member(from)
			n.addressBook.learn(a, m == nil || a.Member != m.Index)
		}
	}
	return err
}

func (n *Node) call(ctx context.Context, to envelope.Key, addr, protocol string, request []byte, limit int) ([]byte, error) {
	if addr != "" {
		return n.bulk.QueryAt(ctx, addr, to, protocol, request, limit)
	}
	return n.bulk.Query(ctx, to, protocol, request, limit)
}

// wantNamed asks for what the order names and this node does not have.
func (n *Node) wantNamed(v *verified.View) {
	if v.Order == nil {
		return
	}
	if v.Trust == nil || v.Trust.Ref().Digest != v.Order.Trust.Digest {
		n.want(join.TrustDocument, v.Order.Trust.Digest)
	}
	if v.RosterRef.Epoch < v.Order.Roster.Epoch || (v.RosterRef != v.Order.Roster && n.docs.Forked(v.Roster, v.RosterRef, v.Order.Roster)) {
		n.want(join.RosterDocument, v.Order.Roster.Digest)
	}
}

// catchUp pulls from one member: one that gossip holds alive, or else one from
// memory or from the invite.
func (n *Node) catchUp(ctx context.Context) {
	v := n.keeper.View()
	if v.Roster != nil && v.Roster.GossipKey > v.GossipKey && n.findKey(ctx, v) {
		return
	}
	usual := n.usualSource(v)
	if !usual.IsZero() && (n.pull(ctx, usual, "") == nil || ctx.Err() != nil) {
		return
	}
	for i, key := range slices.DeleteFunc(n.catchUpFrom(v), func(k envelope.Key) bool { return k == usual }) {
		if i == 2 || i == 1 && !usual.IsZero() { // two in all
			return
		}
		if n.pull(ctx, key, "") == nil || ctx.Err() != nil {
			return
		}
	}
	for _, a := range n.addressBook.all() {
		if key := v.KeyOf(a.Member); !key.IsZero() && a.Member != v.Self && n.pull(ctx, key, "") == nil {
			return
		}
	}
	for _, addr := range n.member.Addrs {
		if v.Member(n.key()) == nil || len(n.gossip.Members()) < 2 {
			if err := n.pull(ctx, n.member.Operator, addr); err == nil || ctx.Err() != nil {
				return
			}
		}
	}
}

// otherEvery: every so many times a robot of a large swarm asks another member what it missed,
// or two that are wrong together would ask each other for ever.
const otherEvery = 5

// catchUpFrom lists whom to ask what was missed. A small swarm asks its operators first,
// who have it first; so does a large swarm before the first order, which has all from them.
// Later that would take all their air: each robot asks somebody near.
func (n *Node) catchUpFrom(v *verified.View) []envelope.Key {
	all := n.candidates()
	if !n.large(v) || v.Order == nil {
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

// usualSource is whom a robot of a large swarm mostly asks before those: a near robot to which a connection
// stands. The zero key is nobody.
func (n *Node) usualSource(v *verified.View) envelope.Key {
	if !n.large(v) || v.Order == nil || rand.IntN(otherEvery) == 0 {
		return envelope.Key{}
	}
	var connected []distance
	for _, key := range n.bulk.Connected() {
		m := v.Member(key)
		if m == nil || m.Role == member.Operator {
			continue
		}
		if g, heard := n.gossip.Lookup(m.Index); heard && g.State == gossip.Alive {
			connected = append(connected, distance{key, n.gossip.RoundTrip(m.Index)})
		}
	}
	if len(connected) == 0 {
		return envelope.Key{}
	}
	return byRoundTrip(connected)[0]
}
