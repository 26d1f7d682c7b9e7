package rollout

import (
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// With Plan.OnSilence set to Hold, a robot that stops reporting has probably lost its power, so
// silence is neither a pass nor a failure.

// ReasonInterrupted starts the reason of a rollout that waits for a robot that stopped reporting
// during its update.
const ReasonInterrupted = legacy.RolloutInterruptedWait

// HoldOnSilence sets the plan's OnSilence to Hold, and updates its Format to match.
func (p *Plan) HoldOnSilence() {
	p.OnSilence = Hold
	p.Format = p.minFormat()
}

// HoldsOnSilence reports whether the plan waits for a silent robot instead of counting it as failed.
func (p *Plan) HoldsOnSilence() bool { return p.OnSilence == Hold }

// isInterrupted reports whether a plan that holds on silence waits for the robot to finish an update
// that a loss of power has probably interrupted. The wait lasts until the trial has a result.
func (s *State) isInterrupted(rec *Record) bool {
	p := &s.Rollout.Plan
	if !p.HoldsOnSilence() || rec.Leaving {
		return false
	}
	offline, deadline := s.Offline.Has(int(rec.Robot)), int64(p.SilenceDeadlineSeconds)
	switch rec.Phase {
	case member.Armed:
		return offline || s.Clock-rec.SeenAt >= deadline
	case member.Trial, member.Reverting: // a robot reports a resumed trial as deferred
		return offline || s.Clock-rec.ArmedAt >= deadline || rec.Result == member.Deferred
	}
	return false
}

// interruptedRobots returns the robots with an interrupted update that the operator has not excused.
// No stage passes while there is one. They also count against the batch size, so a release that
// silences every robot reaches at most one batch.
func (s *State) interruptedRobots() member.Set {
	r := s.Rollout
	if !r.Plan.HoldsOnSilence() {
		return nil
	}
	return s.robotsWith(minus(r.Opened, union(r.Excused, r.Bench)), interrupted)
}

// interruptionReason describes the wait for interruptedRobots, or returns nil.
func (s *State) interruptionReason() cause.Reason {
	set := s.interruptedRobots()
	if len(set) == 0 {
		return nil
	}
	return because(cause.RolloutAwaitsInterrupted, set)
}

// switchedOff returns the robots of set that are offline or silent, if the plan holds on silence.
func (s *State) switchedOff(set member.Set) member.Set {
	if !s.Rollout.Plan.HoldsOnSilence() {
		return nil
	}
	return union(intersect(set, s.Offline), s.robotsWith(set, silent, interrupted))
}

// awaitedSoak returns the robots that have committed the release in the current stage, if all of them
// are switched off and the stage needs more of their soak time.
func (s *State) awaitedSoak() member.Set {
	r := s.Rollout
	g, ok := r.currentGate()
	if !ok || !r.Plan.HoldsOnSilence() {
		return nil
	}
	good := minus(s.robotsWith(intersect(g.cohort, r.Opened), committed, silent), r.Excused)
	if len(good) == 0 || !subset(good, s.switchedOff(good)) || s.passBlocker(g) == nil {
		return nil
	}
	return good
}

// soakReason describes the wait for awaitedSoak, or returns nil.
func (s *State) soakReason() cause.Reason {
	set := s.awaitedSoak()
	if len(set) == 0 {
		return nil
	}
	return because(cause.RolloutAwaitsSoak, set)
}

// excuseOffline completes a resume. The robots in the set excused were excused before it. Resuming
// ends a wait for offline robots. Resuming after a pause or another hold is no verdict on robots
// that are merely off, so their stage still needs evidence.
func (s *State) excuseOffline(excused member.Set) {
	r := s.Rollout
	if r.Status == order.Running || r.Held == ByStall {
		r.Excused = union(r.Excused, union(s.awaitedOffline(), s.interruptedRobots()))
		if r.Held == ByStall {
			r.Excused = union(r.Excused, s.vacancies())
		}
		return
	}
	off := minus(s.switchedOff(r.Opened), s.robotsWith(r.Opened, failed))
	r.Excused = minus(r.Excused, minus(off, excused))
}
