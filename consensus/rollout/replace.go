package rollout

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// replaced returns the rollout that p replaces, or nil.
func (s *State) replaced(p *Plan) *Rollout {
	if r := s.unfinishedOf(p.Component); r != nil && r.ID == p.Choice.Replaces && r.Status != order.RollingOff {
		return r
	}
	return nil
}

// from returns the component state that p starts from. p.From must equal the Active release of the
// result. Normally the result is the component's current state. If p replaces a rollout that has
// reached all its robots, p may instead start from that rollout's release. Both starting points are
// accepted because the operator may have made the plan from a slightly outdated order.
func (s *State) from(p *Plan) (active order.Component) {
	if c := s.component(p.Component); c != nil {
		active = *c
	}
	if r := s.replaced(p); r != nil && r.reachedAll() && p.From != active.Active {
		active.Previous, active.Active, active.Floor = active.Active, r.Plan.Release, max(active.Floor, r.Floor)
	}
	return active
}

// reachedAll reports whether r covers the whole swarm and is running its final soak stage.
func (r *Rollout) reachedAll() bool {
	return r.Stage == order.Soak && r.Status == order.Running && len(r.Plan.Choice.Only) == 0
}

// supersede ends the old rollout that plan p replaces. If p starts from the old rollout's release,
// that release becomes active. Otherwise, robots on that release continue to run it until they are
// in a batch again. The old rollout stays in State.Beside as long as any of its robots are
// switching.
func (s *State) supersede(p *Plan) {
	r := s.replaced(p)
	if r == nil {
		return
	}
	if from := s.from(p); from.Active == r.Plan.Release {
		*s.component(p.Component) = from
		s.setFallbacks(p.Component, r.Fallbacks)
		s.dropKept(&from)
	} else {
		s.keep(r)
	}
	beside := slices.DeleteFunc(slices.Clone(s.Beside), func(o *Rollout) bool { return o == r })
	switching := s.withRollout(r).switching()
	s.withRollout(r).recallBatch()
	if last := union(switching, r.Recalled); len(last) > 0 {
		s.withRollout(r).hold(ByNext, because(cause.RolloutReplaced, nil))
		r.drainTo(last)
		beside = append(beside, r)
	}
	s.setBeside(beside)
	if s.Rollout == r {
		s.Rollout = nil
	}
}

// drainTo shrinks a replaced rollout to the robots that may still be switching, to keep the state
// small.
func (r *Rollout) drainTo(last member.Set) {
	r.Extract = r.Extract.only(last)
	r.Cohorts = slices.Clone(r.Cohorts)
	for i := range r.Cohorts {
		r.Cohorts[i] = intersect(r.Cohorts[i], last)
	}
	r.Bench, r.Opened = intersect(r.Bench, last), last
	r.Open, r.Deferred, r.Excused, r.Skipped, r.Lapsed = nil, nil, nil, nil, nil
	r.Deferrals = deferrals{}
	r.Records = slices.DeleteFunc(r.Records, func(rec Record) bool { return !last.Has(int(rec.Robot)) })
}
