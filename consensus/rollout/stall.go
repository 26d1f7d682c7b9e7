package rollout

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/order"
)

// stallTries is how many attempts a stage waits without progress before it holds. One attempt lasts
// for the install deadline plus the silence deadline.
const stallTries = 3

// StallSeconds returns how long a stage may go without progress before it holds.
func (p *Plan) StallSeconds() int64 {
	return stallTries * (int64(p.InstallDeadlineSeconds) + int64(p.SilenceDeadlineSeconds))
}

// stalled returns the reason to hold a stage that has stalled, or nil. A stage has stalled if its
// gate cannot pass and no robot has made progress towards the gate for StallSeconds. A stage has
// not stalled while it waits only for time to pass, for a batch, or for a robot that announced a
// shutdown and can be expected to return.
//
// Without this check, a stage whose only canary is unreachable or sends false reports would stay
// open until the plan expires, and nobody would be alerted.
func (s *State) stalled() cause.Reason {
	r := s.Rollout
	if r.Stage < order.Canary || r.Stage > order.Soak || r.WindowWaitAt != 0 || len(minus(minus(r.cohort(), r.Opened), s.bypassed()))+len(r.Recalled) > 0 {
		return nil
	}
	if len(minus(s.switchedOff(r.cohort()), r.Excused))+len(s.interruptedRobots()) > 0 {
		return nil
	}
	g := r.gateOf(r.Stage, r.Wave)
	lacks := s.passBlocker(g)
	if lacks == nil || r.Stage == order.Wave && s.awaitsDeferred() { // that wait ends when the plan expires
		return nil
	}
	since, idle := s.quietSince(g)
	if !idle || s.Clock-since < r.Plan.StallSeconds() {
		return nil
	}
	away := minus(s.robotsWith(g.cohort, deferred, silent), r.Excused)
	return slices.Concat(because(cause.RolloutStalled, nil, g.name), lacks,
		because(cause.NoteNoProgress, nil, s.Clock-since), because(cause.NoteUnavailable, away), because(cause.NoteResumeAnyway, nil))
}

// quietSince returns the value of State.Clock at which the last robot of g's cohort stopped making
// progress towards the gate. idle is false if some robot may still make progress.
func (s *State) quietSince(g gate) (since int64, idle bool) {
	r := s.Rollout
	since = r.StageAt
	short := s.exposure(s.robotsWith(g.cohort, committed, silent)) < g.ExposureSeconds
	for _, i := range members(g.cohort) {
		at, found := r.record(i)
		if !found {
			continue
		}
		rec, st := &r.Records[at], s.statusOf(i)
		switch {
		case st == failed || st == lost || r.Excused.Has(int(i)):
		case rec.Leaving, st == waiting, st == inFlight:
			return 0, false
		case st == committed && (short || rec.healthy() < g.SoakSeconds):
			return 0, false
		case st == committed:
			since = max(since, rec.ArmedAt+int64(g.SoakSeconds))
		case st == silent:
			since = max(since, rec.SeenAt)
		}
	}
	return since, true
}
