package admin

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// NewSuccession signs a key rotation that is based on a member's Handover. It verifies the Handover
// against the root of next.Trust.
func NewSuccession(swarm string, h *model.Handover, next model.Successors) (*model.Succession, error) {
	v, err := verifyHandover(swarm, next.Trust.Root(), h)
	if err != nil {
		return nil, err
	}
	if _, err := trust.Open(v.Root, next.Trust.Bundle(), v.Trust.Bundle(), time.Time{}); err != nil {
		return nil, fmt.Errorf("%w: %w", verified.ErrOvertaken, err)
	}
	sign := func(e *envelope.Envelope) []byte {
		for _, k := range next.Keys {
			e.Sign(k)
		}
		return e.Encode()
	}
	docs := &join.MetaReply{Format: join.MetaFormat, Trust: next.Trust.Bundle().Encode()}
	was, change := v.Trust.Roles(), transitionOf(h, v)
	change.stolen = next.Stolen
	v.Trust = next.Trust
	roster, err := rotatedRoster(v, next, docs)
	if err != nil {
		return nil, err
	}
	e, err := rostermerge.Seal(roster, v.Roster, next.Node, rostermerge.Command)
	if err != nil {
		return nil, err
	}
	docs.Roster = sign(e)
	v.RosterRef = order.RosterRef{Epoch: roster.Epoch, Digest: e.Digest()}
	if t, err := halt.Open(v.SealedHalt, swarm, was); err == nil { // an error means that there is no token
		if _, err := halt.Open(v.SealedHalt, swarm, v.Roles()); err != nil {
			t.Counter = nextHaltCounter(v, t.Counter, next.Stolen)
			if sealed := sign(t.Seal()); isValidHalt(sealed, v) { // skip an unfreeze token that needs more signatures
				docs.Halt = sealed
			}
		}
		v.HaltCounter = t.Counter
	}
	var signed generation
	if v.Order != nil {
		g, err := rotatedGenesis(v, roster, next)
		if err != nil {
			return nil, err
		}
		if signed, err = change.seal(g, sign); err != nil {
			return nil, err
		}
	}
	docs.Genesis = signed.genesis
	out := &model.Succession{Format: 1, Documents: canonical.Encode(docs), Dropped: signed.dropped}
	if signed.carry != nil {
		out.Format, out.Carry, out.Plan = StateFormat, signed.carry, signed.plan
	}
	return out, nil
}

func isValidHalt(sealed []byte, v *verified.View) bool {
	_, err := halt.Open(sealed, v.Swarm, v.Roles())
	return err == nil
}

// verifyHandover verifies a Handover, trusting only the given root digest, as a node without any
// state would.
func verifyHandover(swarm string, root manifest.Digest, h *model.Handover) (*verified.View, error) {
	docs, err := join.DecodeMetaReply(h.Documents)
	if err != nil {
		return nil, err
	}
	return verified.Read(swarm, root, docs)
}

// rotatedRoster returns the roster that replaces v's roster after a key rotation. If a member is
// newly revoked, or if the gossip key's sequence number had to be reset (see nextCounter), it also
// adds a new gossip key to docs.
func rotatedRoster(v *verified.View, to model.Successors, docs *join.MetaReply) (*member.Roster, error) {
	next := nextRoster(v.Roster)
	_, _, void := member.OpenRoster(v.SealedRoster, v.Swarm, v.Roles().Roster)
	epoch, err := nextCounter(v.RosterRef.Epoch, math.MaxUint64, void != nil, v.Trust.Ref().Root)
	if err != nil {
		return nil, err
	}
	next.Epoch, next.Previous = epoch, v.RosterRef.Digest
	if to.Members != nil {
		to.Members(next.Members)
	}
	stays := func(s order.Voter) bool { return next.ByKey(s.Key) != nil }
	if p := policy.Of(next); p.FixedVoters && v.Electorate != nil && nextTurn(v, next, to) == nil && (len(to.Voters) > 0 || !slices.ContainsFunc(v.Electorate.Voters, stays)) {
		p.FixedVoters = false // the operator has not named the next voters
		p.Store(next.Members)
	}
	last := uint64(max(v.GossipKey, v.Roster.GossipKey))
	number, err := nextCounter(last, math.MaxUint32, true, v.Trust.Ref().Root) // always void: a valid key may have carried over an attacker's number
	if err != nil {
		return nil, err
	}
	if number < last || !slices.EqualFunc(next.Members, v.Roster.Members, func(a, b member.Member) bool { return a.Revoked == b.Revoked }) {
		if err := replaceGossipKey(v, next, uint32(number), docs); err != nil {
			return nil, err
		}
	}
	return next, nil
}

// nextTurn returns the caller's laptop if it replaces the revoked voter of a development swarm, and otherwise nil.
func nextTurn(v *verified.View, next *member.Roster, to model.Successors) *member.Member {
	if len(to.Voters) > 0 || !policy.LaptopsTakeTurns(v.Roster, v.Electorate) || next.ByKey(v.Electorate.Voters[0].Key) != nil {
		return nil
	}
	return next.ByKey(to.Node)
}

func rotatedGenesis(v *verified.View, roster *member.Roster, next model.Successors) (*order.Genesis, error) {
	voters := next.Voters
	if len(voters) == 0 {
		voters = v.Electorate.Voters
	}
	voters = slices.DeleteFunc(slices.Clone(voters), func(s order.Voter) bool { return roster.ByKey(s.Key) == nil })
	if m := nextTurn(v, roster, next); m != nil {
		voters = []order.Voter{{Member: m.Index, Key: m.Key, Server: string(m.ID)}}
	}
	if len(voters) == 0 && next.Stolen {
		for _, m := range roster.Members {
			if cluster.MayVote(&m) && len(voters) < electorate.InitialVoters && !hasSeat(roster, voters, &m) {
				voters = append(voters, order.Voter{Member: m.Index, Key: m.Key, Server: string(m.ID)})
			}
		}
	}
	if len(voters) == 0 {
		return nil, fmt.Errorf("%w: the change would revoke all voters; to choose new voters first, run: starling voters set NAME", nodeerr.ErrRequest)
	}
	g := v.NextGenesis(voters, next.Reason)
	_, _, void := order.OpenGenesis(v.SealedGenesis, v.Swarm, v.Roles().Genesis)
	generation, err := nextCounter(uint64(v.Order.Generation), math.MaxUint32, void != nil, v.Trust.Ref().Root)
	if err != nil {
		return nil, err
	}
	g.Order.Generation = uint32(generation)
	if g.Order.Rollouts, err = nextCounter(v.Order.Rollouts, math.MaxUint64, true, v.Trust.Ref().Root); err != nil {
		return nil, err
	}
	return g, nil
}

// Succeed applies an encoded Succession. Other members then pull it from this node. The error wraps
// ErrOvertaken if the swarm has made further decisions since the Succession was signed.
func (ad *Service) Succeed(ctx context.Context, data []byte) error {
	var s model.Succession
	if err := canonical.DecodeFormat(data, model.MaxPublicationBytes, "succession", StateFormat, &s); err != nil {
		return err
	}
	docs, err := join.DecodeMetaReply(s.Documents)
	if err != nil {
		return err
	}
	if !ad.Cluster.IsReady() {
		return nodeerr.ErrNotReady
	}
	v := ad.Cluster.View()
	next, err := verified.Read(v.Swarm, v.Root, docs)
	if err != nil {
		return err
	}
	if s.Confirm && ad.Cluster.OperatorNode && v.Order != nil {
		if v, err = ad.Voter.ConfirmNewest(ctx, v, true); err != nil {
			return err
		}
	}
	if (next.Genesis == nil) != (v.Order == nil) || next.Roster.Previous != v.RosterRef.Digest ||
		next.Genesis != nil && (next.Genesis.After.Generation != v.Generation() || s.Confirm && next.Genesis.After != v.Pointer()) {
		return fmt.Errorf("%w: the swarm state changed after this change was signed; run the command again", verified.ErrOvertaken)
	}
	if next.Genesis != nil {
		if err := ad.carrier().store(generation{carry: s.Carry, plan: s.Plan}, next.Genesis); err != nil {
			return fmt.Errorf("store the swarm state for the new voters: %w", err)
		}
	}
	if err := ad.Cluster.Keeper.OfferLocal(ctx, docs); err != nil {
		return err
	}
	for _, m := range next.Roster.Members {
		if m.Revoked {
			ad.Disconnect(m.Key)
		}
	}
	if v = ad.Cluster.View(); s.Carry != nil && quorumOnline(v, ad.Cluster.Members()) { // the operator may close the laptop next
		ctx, cancel := context.WithTimeout(ctx, ad.Cluster.Timing.Call)
		defer cancel()
		if err := ad.carrier().await(ctx); err != nil {
			ad.Log.Info("the new voters have not received the swarm state yet", "err", err)
		}
	}
	return nil
}

// A key rotation normally increments the swarm's counters. However, an attacker with a stolen key
// may have signed a value so high that it cannot be incremented. Such a counter is reset to a lower
// value. Builds that never accept a lower counter reject such a rotation, but still accept all
// other key rotations.

const (
	// rootStride, multiplied by the root version, is the value at which a counter restarts. It is
	// higher than a swarm reaches in normal use, so robots that never saw the attacker's values
	// continue normally. It also differs after each rotation.
	rootStride = 1_000_000
	// maxHaltAhead is how far a freeze token's counter may be ahead of the clock and still be
	// plausible. A token on a USB stick is a year ahead.
	maxHaltAhead = 10 * verified.MaxIdleTime
)

// errCounterExhausted means that a key that is still valid has signed a counter's maximum value.
var errCounterExhausted = fmt.Errorf("%w: an operator key has set a sequence number to its maximum value, so the key was probably stolen; "+
	"the key's holder must run: starling key rotate operator --stolen", nodeerr.ErrRequest)

// nextCounter returns the next value of a counter whose current value is n and whose maximum is
// limit. The next value is normally n+1. The parameter root is the version of the trust root. The
// parameter void is true if the key that signed n is not valid under that trust root. If void is
// true and n is above half of limit, an attacker may have chosen n, so the counter is reset to
// root*rootStride.
func nextCounter(n, limit uint64, void bool, root uint64) (uint64, error) {
	switch {
	case void && n > limit/2:
		return root * rootStride, nil
	case n == limit:
		return 0, errCounterExhausted
	}
	return n + 1, nil
}

// nextHaltCounter returns the counter for a re-signed freeze token. The token in v must be signed
// again when its signing key has become invalid. The result is normally counter+1. If counter is
// implausibly high, the result is based on the current time instead.
func nextHaltCounter(v *verified.View, counter uint64, stolen bool) uint64 {
	if counter > math.MaxInt64 || stolen && counter > halt.CounterAt(time.Now().Add(maxHaltAhead)) {
		return max(halt.CounterAt(time.Now()), halt.Ceiling(v.SealedHalt, v.Swarm, v.Trust)+1)
	}
	return counter + 1
}

// resetHostileValues corrects values in a new generation's initial state that an attacker may have
// set and that no rollout could repair. It lowers an unsupported feature level, rolls back withdrawn
// releases, and removes components that the owners never signed. It also lowers a security floor (the
// lowest release counter that may run) that is above the counter of every signed release.
func resetHostileValues(o *order.Order, v *verified.View) {
	o.Level, o.Halt = min(o.Level, order.Level), v.HaltCounter
	newest, usable := map[string]uint64{}, map[string][]manifest.Ref{}
	for _, l := range v.Trust.Releases() { // sorted by component, then counter
		if newest[l.Component] = l.Ref.Counter; !o.Quarantined(l.Ref.Digest) {
			usable[l.Component] = append(usable[l.Component], l.Ref)
		}
	}
	var kept []order.Component
	var running rollout.Withdrawal // older builds leave a withdrawn release only if the order blocks it
	for _, c := range o.Components {
		recent := []manifest.Ref{c.Previous, c.Active}
		if r := v.Order.Rollout; r != nil && r.Component == c.Name {
			recent = append(recent, r.Release)
		}
		recent = slices.DeleteFunc(recent, func(r manifest.Ref) bool { return !v.Withdrawn(r.Digest) })
		if newest[c.Name] > 0 || len(recent) > 0 {
			c = c.Without(v.Withdrawn, usable[c.Name])
			c.Floor = min(c.Floor, newest[c.Name])
			kept, running.Releases = append(kept, c), append(running.Releases, recent...)
		}
	}
	o.Components, o.Quarantine = append(o.Components[:0:0], kept...), running.Amend(o, nil).Quarantine
}
