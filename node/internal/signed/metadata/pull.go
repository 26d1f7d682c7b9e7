package metadata

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// errRejected means that a member has responded, but some of its documents were not accepted.
var errRejected = errors.New("invalid metadata")

// Pull requests missing metadata from one member and stores the parts that verify. If addr is
// empty, the member's address is looked up.
func (sy *Syncer) Pull(ctx context.Context, from envelope.Key, addr string) error {
	return sy.pullSince(ctx, from, addr, sy.Cluster.View().Pointer())
}

// pullSince is like Pull, but requests the orders that follow the position given as "since". If
// that position is before this node's newest order, the request also covers the proof of an order
// that this node already has.
func (sy *Syncer) pullSince(ctx context.Context, from envelope.Key, addr string, since order.Pointer) error {
	for {
		v := sy.Cluster.View()
		err := sy.pullOnce(ctx, v, from, addr, since)
		if errors.Is(err, p2p.ErrRefused) && sy.introduce(ctx, from, addr) && async.Sleep(ctx, sy.Cluster.Timing.HedgeDelay()) { // time for a merge
			continue
		}
		// A reply holds at most order.MaxChain voter changes, so a full reply means that more may follow.
		now, had := sy.Cluster.View(), len(v.Chain)
		if now.GenesisRef != v.GenesisRef {
			had = 0
		}
		// The request named the number of a gossip key from the roster that has lost.
		lostKey := now.GossipKey < v.GossipKey && now.Roster.GossipKey > now.GossipKey
		if len(now.Chain) < had+order.MaxChain && !lostKey {
			return err
		}
	}
}

// pullOnce sends one request for the metadata that v lacks.
func (sy *Syncer) pullOnce(ctx context.Context, v *verified.View, from envelope.Key, addr string, since order.Pointer) error {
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
		sy.Refusals.record(time.Now(), m.Index, err)
	}
	if err != nil {
		return err
	}
	r, err := join.DecodeMetaReply(data)
	if err != nil {
		return err
	}
	if v.Me() != nil && v.Member(from) == nil && !v.IsAdmittedBy(from, r) {
		return nodeerr.ErrStranger
	}
	offer := sy.Cluster.Keeper.Offer
	if m := v.Member(from); m != nil && m.Role != member.Operator { // only operators' nodes hold undecided trust metadata
		offer = sy.Cluster.Keeper.OfferDecided
	}
	if err = offer(ctx, r); err != nil && ctx.Err() == nil {
		err = fmt.Errorf("%w: %w", errRejected, err)
	}
	sy.noteContact()
	for _, a := range r.Addresses {
		if a.Member != v.Self {
			// A member is the authority on its own address. Its addresses of other members only
			// fill gaps.
			m := sy.Cluster.View().Member(from)
			sy.Discovery.Book.Learn(a, m == nil || a.Member != m.Index)
		}
	}
	return err
}

// requestNamedDocuments requests the trust metadata and the roster that the order names, if this
// node lacks them.
func (sy *Syncer) requestNamedDocuments(v *verified.View) {
	if v.Order == nil {
		return
	}
	if v.Trust == nil || v.Trust.Ref().Digest != v.Order.Trust.Digest && v.Split.Ordered == nil {
		sy.Documents.Want(join.TrustDocument, v.Order.Trust.Digest)
	}
	if v.RosterRef.Epoch < v.Order.Roster.Epoch || v.Split.RosterUnchecked && (sy.Cluster.OperatorNode || !sy.Cluster.IsLarge(v)) ||
		(v.RosterRef != v.Order.Roster && sy.Cluster.Docs.Forked(v.Roster, v.RosterRef, v.Order.Roster)) {
		sy.Documents.Want(join.RosterDocument, v.Order.Roster.Digest)
	}
}

// catchUp pulls from one member. It prefers members that are online in gossip, and falls back to
// the address book and then to the addresses from the invite.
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
		if i == 2 || i == 1 && !usual.IsZero() { // at most two attempts in total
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

// otherSourceInterval controls how often a robot in a large swarm skips its UsualSource: on average
// once in this many pulls. Otherwise two outdated robots could pull from each other forever.
const otherSourceInterval = 5

// Sources lists the members to pull from. In a small swarm the operators come first, because they
// are the first to have new metadata. In a large swarm they come first only until the first order
// exists, because until then all metadata comes from them. Later, the pulls of a large swarm would
// saturate the operators' links, so each robot pulls from a nearby member.
func (sy *Syncer) Sources(v *verified.View) []envelope.Key {
	all := sy.Cluster.Candidates()
	if v.Order == nil {
		return all
	}
	if !sy.Cluster.IsLarge(v) {
		if len(all) > 0 && sy.Cluster.IsMetered(all[0]) { // an operator's node, or all members are metered
			all = append(all[1:], all[0])
		}
		return all
	}
	isOperator := func(k envelope.Key) bool {
		m := v.Member(k)
		return m != nil && m.Role == member.Operator
	}
	for len(all) > 1 && isOperator(all[0]) { // Candidates lists operators first
		all = all[1:]
	}
	return all
}

// UsualSource returns a nearby robot to which this node is already connected, or the zero key if
// there is none. In a large swarm, a robot usually pulls from that robot before it tries the
// members that Sources lists.
func (sy *Syncer) UsualSource(v *verified.View) envelope.Key {
	if !sy.Cluster.IsLarge(v) || v.Order == nil || rand.IntN(otherSourceInterval) == 0 {
		return envelope.Key{}
	}
	var connected []cluster.Distance
	for _, key := range sy.RPC.Bulk.Connected() {
		m := v.Member(key)
		if m == nil || m.Role == member.Operator {
			continue
		}
		if g, heard := sy.Cluster.Gossip.Lookup(m.Index); heard && g.State == gossip.Alive && !g.Metered {
			connected = append(connected, cluster.Distance{Key: key, RoundTrip: sy.Cluster.Gossip.RoundTrip(m.Index)})
		}
	}
	if len(connected) == 0 {
		return envelope.Key{}
	}
	return cluster.ByRoundTrip(connected)[0]
}

// maxOfflinePulls is the number of offline members that a node tries per round when most of the swarm
// appears offline.
const maxOfflinePulls = 3

// pullFromMissing pulls from a member that gossip considers offline. The member may still be
// reachable. For example, robots that were disconnected together during a gossip key rotation all
// lack the new key, so they can gossip only with each other.
//
// If most of the swarm appears offline, this node is probably the one that is isolated, so it
// always pulls. Otherwise it pulls with a probability equal to the share of offline members. Each
// offline member thus gets only occasional requests, regardless of the swarm's size.
func (sy *Syncer) pullFromMissing(ctx context.Context) {
	v, all := sy.Cluster.View(), sy.Discovery.Book.All()
	missing := sy.offline(v, all)
	if most := 2*len(missing) > len(all); most {
		missing = missing[:min(maxOfflinePulls, len(missing))]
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
		sy.Log.Debug("member unreachable", "peer", v.Member(key).ID, "err", err)
	}
}

// offline returns those of the members that gossip considers offline, in random order.
func (sy *Syncer) offline(v *verified.View, members []join.Address) (keys []envelope.Key) {
	for _, a := range members {
		if key := v.KeyOf(a.Member); a.Member != v.Self && !key.IsZero() && !sy.Cluster.MayBeOnlineAt(a.Member) {
			keys = append(keys, key)
		}
	}
	rand.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	return keys
}

// findGossipKey pulls from each member in the address book, operators first, until this node has a
// newer gossip key. While this node lacks the newer key, the members that use that key appear dead
// in gossip.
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
				sy.Log.Debug("cannot pull the gossip key", "peer", m.ID, "err", err)
			}
			if sy.Cluster.View().GossipKey > v.GossipKey || ctx.Err() != nil {
				return true
			}
		}
	}
	return false
}

// Refusals records the members that have refused this node's pulls since the last successful pull.
// The zero value is ready to use.
//
// Members send nothing to a revoked node, not even its revocation. But every build responds to the
// pulls of every member, so an authenticated peer that refuses a pull does not consider this node a
// member. That is no proof of a revocation, so it only causes a warning.
type Refusals struct {
	mu sync.Mutex
	by []refuser // at most one entry per member
}

type refuser struct {
	member      member.Index
	first, last time.Time
}

// record records the result of a pull from a member.
func (t *Refusals) record(now time.Time, i member.Index, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		t.by = nil
	} else if errors.Is(err, p2p.ErrRefused) {
		for j := range t.by {
			if t.by[j].member == i {
				t.by[j].last = now
				return
			}
		}
		t.by = append(t.by, refuser{i, now, now})
	}
}

// Persistent returns the members that have kept refusing for at least d. Short refusals are normal,
// because a starting node refuses all requests.
func (t *Refusals) Persistent(d time.Duration) (out []member.Index) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.by {
		if r.last.Sub(r.first) >= d {
			out = append(out, r.member)
		}
	}
	return out
}
