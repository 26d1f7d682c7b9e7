package rollout

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// The functions in this file prepare the state that an operator signs in a Carry. Apply calls none of
// them, so they may change without a new feature level. None modifies its receiver.

// WithWithdrawal returns s as it would be after the voters had recorded w. The argument active is as
// for Withdrawal.Amend.
func (s *State) WithWithdrawal(w *Withdrawal, active []byte) *State {
	next := s.Clone()
	if next.recordWithdrawal(w, active) != nil {
		return s
	}
	next.pruneSelections()
	return next
}

// WithoutOpenRollouts returns s with all rollouts ended. Updated robots keep their release, which can
// still be rolled back. If a rollout was interrupted, the order shows one with the status Superseded.
func (s *State) WithoutOpenRollouts() *State {
	s = s.Clone()
	for _, r := range slices.Backward(s.openRollouts()) {
		if r.Status == order.RollingOff {
			s.withRollout(r).end(order.Reverted, legacy.ParseRolloutReason(r.Reason))
			continue
		}
		s.Rollout = r
		s.end(order.Expired, nil) // keeps the release and the records
		r.Status, r.Lapsed, r.Comparison = order.Superseded, nil, nil
	}
	s.Beside = nil
	return s
}

// EndedBy reports whether the rollout with the given ID has ended with the start of g's generation at
// the latest. g may be nil.
func EndedBy(g *order.Genesis, id uint64) bool {
	if g == nil {
		return false
	}
	shown := g.Order.Rollout
	return id <= g.Order.Rollouts && (shown == nil || shown.Status == order.Superseded)
}

// Rebuild returns a state for the order o if Follow cannot. It combines the rollout that o shows with
// the parts of an older state that still apply; older may be nil. The other arguments belong to the
// shown rollout. The result has no open rollout, because the robots' records are unknown.
func Rebuild(older *State, o *order.Order, p *Plan, rel *manifest.Release, x Extract) (*State, error) {
	s := &State{Clock: 1}
	if older != nil {
		s = older.Clone()
	}
	s.Format, s.Swarm, s.Level, s.Rollouts = stateFormat(o.Level), o.Swarm, o.Level, o.Rollouts
	s.Generation, s.Index, s.OrderIndex, s.Time, s.OrderTime = o.Generation, o.Index, o.Index, o.Time, o.Time
	s.Electorate, s.Parent, s.Roster, s.Trust, s.Halt = o.Electorate, o.Parent, o.Roster, o.Trust, o.Halt
	s.setBeside(slices.DeleteFunc(s.openRollouts(), func(r *Rollout) bool { return r.ID > o.Rollouts || !GoesOn(o, r.Plan.Component, r.Plan.Release) }))
	shown := o.Rollout
	r := &Rollout{
		ID: shown.ID, Plan: *p, PlanDigest: shown.Plan, Extract: x, Status: shown.Status, Stage: shown.Stage, Wave: shown.Wave, Reason: shown.Reason,
		Cohorts: make([]member.Set, len(p.Waves)+1), Batch: shown.Batch, Opened: intersect(shown.Opened, x.Robots), Start: shown.Start,
	}
	s.Rollout, r.Cohorts[0] = r, r.Opened
	s.adopt(o)
	if !o.Quarantined(p.Release.Digest) && !o.Quarantined(p.Settings.Digest) {
		s.recordPair(p)
	}
	if c := s.component(p.Component); c != nil && c.Active == p.Release {
		s.setFallbacks(c.Name, rel.Fallbacks)
	} else if r.Status == order.Finished {
		s.recordSelection(r)
	}
	s = s.WithoutOpenRollouts()
	return s, s.check()
}

// adopt takes the active and the blocked releases from o, and drops the entries that contradict them.
func (s *State) adopt(o *order.Order) {
	s.Fallbacks = slices.DeleteFunc(s.Fallbacks, func(f Fallbacks) bool {
		c := o.Component(f.Component)
		return c == nil || c.Active != s.component(f.Component).Active
	})
	s.Components = slices.Clone(o.Components)
	s.Blocked = slices.DeleteFunc(s.Blocked, func(b Blocked) bool { // a full list may omit older releases
		return !slices.Contains(o.Quarantine, b.Digest) && (len(o.Quarantine) < order.MaxQuarantine || !s.isObsolete(b))
	})
	s.Quarantine = nil
	s.Quarantine = slices.DeleteFunc(slices.Clone(o.Quarantine), s.quarantined)
	s.Kept = slices.DeleteFunc(s.Kept, func(k Kept) bool { return s.quarantined(k.Digest) })
	s.pruneSelections()
}

// Sanitized returns s without the values with which a stolen operator key could obstruct later
// rollouts. All rollouts must have ended. The order o has the corrected releases, and signed reports
// whether the owners have signed a release with that digest and counter.
func (s *State) Sanitized(o *order.Order, signed func(manifest.Ref) bool) *State {
	s = s.Clone()
	s.Kept = slices.DeleteFunc(s.Kept, func(k Kept) bool { return !signed(manifest.Ref{Counter: k.Counter, Digest: k.Digest}) })
	s.Blocked = slices.DeleteFunc(s.Blocked, func(b Blocked) bool { return !signed(manifest.Ref{Counter: b.Counter, Digest: b.Digest}) })
	s.Selections = slices.DeleteFunc(slices.Clone(s.Selections), func(e Selection) bool { return !signed(e.Release) })
	s.Reinstated = slices.DeleteFunc(slices.Clone(s.Reinstated), func(r Reinstated) bool { return r.Rollout > s.Rollouts })
	s.setPairs(slices.DeleteFunc(slices.Clone(s.Pairs), func(x pair) bool { return !signed(x.Release) }))
	s.Counters, s.Needs, s.Offline, s.Clock = nil, nil, nil, 1 // the operator's rollback checks dependencies itself
	s.adopt(o)
	r := s.Rollout
	r.StageAt, r.BatchAt, r.Records, r.Lapsed = s.Clock, s.Clock, nil, nil
	if s.quarantined(r.Plan.Release.Digest) {
		r.Status = order.Reverted
	}
	return s
}
