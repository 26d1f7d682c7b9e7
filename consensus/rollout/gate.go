package rollout

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
)

// Limit returns how many of n robots may fail without failing the gate.
func (g *Gate) Limit(n int) int {
	limit := int(g.MaxFailures)
	if g.MaxFailuresPermille > 0 {
		limit = min(limit, n*int(g.MaxFailuresPermille)/1000)
	}
	return limit
}

// gate is a stage's Gate together with the cohort that it applies to.
type gate struct {
	Gate
	name   string
	cohort member.Set
	canary bool
}

// gateOf returns the gate of a stage, which must be canary, wave or soak.
func (r *Rollout) gateOf(stage order.Stage, wave uint8) gate {
	g := gate{name: stageName(stage, wave), cohort: r.cohortOf(stage, wave), canary: stage == order.Canary}
	switch stage {
	case order.Canary:
		g.Gate = r.Plan.CanaryGate
	case order.Wave:
		g.Gate = r.Plan.WaveGate
	default:
		g.Gate = r.Plan.SoakGate
	}
	return g
}

// stageName returns a stage's name as written to the log, such as "canary" or "wave 2".
func stageName(stage order.Stage, wave uint8) string {
	if stage == order.Wave {
		return fmt.Sprintf("wave %d", wave)
	}
	return stage.String()
}

// stageDisplayName returns a stage's name for users.
func stageDisplayName(stage order.Stage, wave uint8) string { return terms.Stage(stage.String(), wave) }

// gates returns the gates of the current stage and all earlier stages, since a robot can fail late.
func (r *Rollout) gates() []gate {
	var out []gate
	for stage, wave := r.nextStage(order.HIL, 0); stage < r.Stage || (stage == r.Stage && wave <= r.Wave && stage < order.Done); stage, wave = r.nextStage(stage, wave) {
		out = append(out, r.gateOf(stage, wave))
	}
	return out
}

// enforceGates checks the gates of a running or held rollout. If a gate has failed, enforceGates
// holds the rollout or rolls it back, and reports whether it did so. Apply calls it for each
// observe decision and each advance decision.
func (s *State) enforceGates() bool {
	r := s.Rollout
	if r.checkInProgress() != nil {
		return false
	}
	for _, g := range r.gates() {
		bad := minus(s.robotsWith(intersect(g.cohort, r.Opened), failed, lost), r.Excused)
		if bad.Count() <= g.Limit(g.cohort.Count()) {
			continue
		}
		why := s.failure(g, bad)
		if g.OnFail == Revert {
			if !s.mayRevert(bad) {
				why = append(why, because(cause.NoteSecondFailure, nil)...)
			} else if blocker := s.revertBlocker(); blocker != nil {
				why = append(blocker, why...)
			} else {
				s.revert(why)
				return true
			}
		}
		if r.Held != ByGate {
			s.hold(ByGate, why)
			return true
		}
	}
	return false
}

// StatusIfLost returns the status that an open rollout gets if the given robots of its batches stay silent
// in the middle of their update until the silence deadline. It reports false if the rollout is unknown.
func (s *State) StatusIfLost(id uint64, robots member.Set) (order.Status, bool) {
	s = s.Clone()
	if s.selectRollout(&Intent{Rollout: id}) != nil || s.Rollout.ID != id || !subset(robots, s.Rollout.Opened) {
		return 0, false
	}
	r := s.Rollout
	r.Gathered = true
	for _, i := range members(robots) {
		at, found := r.record(i)
		if !found {
			r.Records = slices.Insert(r.Records, at, Record{})
		}
		r.Records[at] = Record{Robot: i, Phase: member.Trial, ArmedAt: s.Clock - int64(r.Plan.SilenceDeadlineSeconds)}
	}
	s.enforceGates()
	return r.Status, true
}

// failure returns the reason why gate g has failed on the robots in bad.
func (s *State) failure(g gate, bad member.Set) cause.Reason {
	why := because(cause.RolloutGateFailed, nil, g.name, bad.Count(), g.cohort.Count(), g.Limit(g.cohort.Count()))
	for _, i := range members(bad) {
		at, found := s.Rollout.record(i)
		if !found {
			continue
		}
		if rec := &s.Rollout.Records[at]; rec.Result == member.Failed && rec.Reason != "" {
			return append(why, withDetail(because(cause.NoteRobotFailed, setOf(i)), rec.Reason)...)
		}
	}
	if silent := s.robotsWith(bad, lost); len(silent) > 0 {
		return append(why, because(cause.NoteRobotsLost, silent)...)
	}
	return why
}

// mayRevert reports whether there is enough evidence to roll back automatically. If only the robots
// of the current stage and the test benches have been updated, one failed or lost robot is enough.
// If robots of an earlier stage have been updated too, two robots must have signed failure reports,
// so that a single robot cannot roll back the swarm. The same applies if all robots in bad switched
// only during the final soak.
//
// From IntermittentLevel on, the final soak has no such exception, although its cohort is all robots.
// A rollout to a single robot then follows that stage's own gate. Excused failures are no evidence.
func (s *State) mayRevert(bad member.Set) bool {
	r := s.Rollout
	touched := minus(r.Opened, r.Bench)
	failures := s.robotsWith(touched, failed)
	if s.Level >= holdsInFinalSoak {
		if failures = minus(failures, r.Excused); r.Stage == order.Soak {
			return failures.Count() >= 2 || touched.Count() == 1 && r.Plan.SoakGate.OnFail == Revert
		}
	}
	if subset(touched, r.cohort()) && !subset(bad, r.Deferrals.Late) {
		return true
	}
	return failures.Count() >= min(2, touched.Count())
}

// passBlocker returns the reason why gate g cannot pass yet, or nil if it can.
//
// Failures up to the gate's limit are tolerated. A robot that committed the release and then
// stopped reporting also counts against that limit. Such a robot can keep the gate from passing,
// but cannot make it fail.
//
// The gate normally does not wait for robots that have shut down. There are two exceptions. If all
// robots that committed have since shut down, the gate waits for them. If no robot has committed,
// the gate waits for robots that shut down during their trial, because a release that shuts robots
// down cleanly cannot be distinguished from the end of a work shift. If the
// plan holds on silence, a robot that is offline after its commit is treated as shut down.
func (s *State) passBlocker(g gate) cause.Reason {
	r := s.Rollout
	bad := minus(s.robotsWith(g.cohort, failed, lost), r.Excused)
	good := s.robotsWith(intersect(g.cohort, r.Opened), committed, silent)
	var quiet, soaked, short member.Set
	sum, off := s.exposure(good), s.switchedOff(good)
	for _, i := range members(good) {
		at, _ := r.record(i)
		rec := &r.Records[at]
		switch {
		case rec.healthy() >= g.SoakSeconds:
			soaked = soaked.With(int(i))
		case r.Excused.Has(int(i)) || rec.Leaving || off.Has(int(i)) || r.Deferrals.Late.Has(int(i)):
		case s.statusOf(i) == silent:
			quiet = quiet.With(int(i))
		default:
			short = short.With(int(i))
		}
	}
	missing := r.unprovenVariant(g.cohort, soaked)
	switch {
	case len(s.interruptedRobots()) > 0:
		return s.interruptionReason()
	case g.canary && len(s.awaitedOffline()) > 0:
		return s.offlineReason()
	case bad.Count()+quiet.Count() > g.Limit(g.cohort.Count()):
		return because(cause.NoteUnreported, quiet)
	case short.Count() > 0:
		return because(cause.NoteSoaking, short, g.SoakSeconds)
	case g.canary && missing != "":
		return because(cause.NoteUnproven, nil, missing, g.SoakSeconds)
	case good.Count() > 0 && soaked.Count() == 0 && !subset(good, r.Excused):
		return because(cause.NoteAllLeft, nil, good.Count(), g.SoakSeconds)
	case good.Count() == 0 && len(s.leftOnTrial(g)) > 0:
		return because(cause.NoteLeftOnTrial, s.leftOnTrial(g))
	case sum < g.ExposureSeconds && !subset(g.cohort, r.Excused):
		return because(cause.NoteExposure, nil, sum, g.ExposureSeconds)
	case s.awaitsDeferred():
		return s.deferralReason()
	}
	return nil
}

// exposure returns the total seconds that the robots have been healthy on the release. Each robot
// must have a record.
func (s *State) exposure(robots member.Set) uint64 {
	var sum uint64
	for _, i := range members(robots) {
		at, _ := s.Rollout.record(i)
		sum += uint64(s.Rollout.Records[at].healthy())
	}
	return sum
}

// unprovenVariant returns a variant that is used in the cohort but by none of the robots in the set
// soaked. It returns "" if there is no such variant. If the operator has excused all robots of a
// variant, that variant is ignored.
func (r *Rollout) unprovenVariant(cohort, soaked member.Set) string {
	for v, st := range r.Extract.Table {
		var of member.Set
		for _, i := range members(cohort) {
			if r.Extract.stratum(i).Variant == st.Variant {
				of = of.With(int(i))
			}
		}
		if len(intersect(of, soaked)) == 0 && !subset(normalize(of), r.Excused) {
			return r.Extract.Table[v].Variant
		}
	}
	return ""
}

// lacksEvidence reports whether the current stage needs more robots to run the release. If so, the
// stage's deferred robots should be retried. A stage needs more robots if their total healthy time
// is below the gate's ExposureSeconds. The canary stage also needs more if there is a variant of
// which no robot has committed. From RecoveryLevel on, so does a wave in which none has committed.
func (s *State) lacksEvidence() bool {
	r := s.Rollout
	g := r.gateOf(r.Stage, r.Wave)
	good := s.robotsWith(intersect(g.cohort, r.Opened), committed, silent)
	return s.exposure(good) < g.ExposureSeconds || (g.canary && r.unprovenVariant(g.cohort, good) != "") || s.awaitsDeferred()
}

// leftOnTrial returns the robots of g's cohort that shut down during their trial of the release,
// except for robots that the operator has excused.
func (s *State) leftOnTrial(g gate) member.Set {
	var out member.Set
	for _, i := range members(minus(intersect(g.cohort, s.Rollout.Opened), s.Rollout.Excused)) {
		at, found := s.Rollout.record(i)
		if rec := s.Rollout.Records; found && rec[at].Leaving && rec[at].Phase == member.Trial && s.statusOf(i) == deferred {
			out = out.With(int(i))
		}
	}
	return normalize(out)
}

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
