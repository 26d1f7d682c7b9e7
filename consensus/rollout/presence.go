package rollout

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// From IntermittentLevel on, each advance lists the robots that the leader cannot reach. No batch
// includes or waits for such a robot, and an online robot of a later wave takes its place in the
// stage. The list needs no proof, because a leader can always omit a robot's reports. The choice of
// canaries is the exception; see Witness.

// ReasonOffline starts the reason of a rollout that waits because the robots of its stage are
// offline.
const ReasonOffline = legacy.RolloutOfflineWait

// setOffline stores the list of offline robots, and reports whether it has changed.
func (s *State) setOffline(offline member.Set) bool {
	returned := minus(s.Offline, offline)
	for _, r := range s.openRollouts() {
		if r.Status == order.Running && r.Plan.HoldsOnSilence() && len(intersect(returned, r.cohort())) > 0 {
			r.StageAt = s.Clock // the time offline does not count towards a stall
		}
	}
	changed := !bytes.Equal(s.Offline, offline)
	s.Offline = offline
	return changed
}

// bypassed returns the offline robots that batches leave out. Benches and robots that switch
// together are exempt, because no other robot can do their part.
func (s *State) bypassed() member.Set {
	return minus(s.Offline, union(s.Rollout.Bench, s.Rollout.Plan.Choice.Together))
}

// vacancies returns the offline robots of the canary stage or current wave that are certain not to
// have the release. That is certain because voters permit a switch only after the log shows the
// robot armed; see State.HasArmed.
func (s *State) vacancies() (out member.Set) {
	r := s.Rollout
	if len(s.Offline) == 0 || r.Stage != order.Canary && r.Stage != order.Wave {
		return nil
	}
	for _, i := range members(minus(intersect(r.cohort(), s.bypassed()), union(r.Excused, r.Recalled))) {
		at, found := r.record(i)
		if !found || r.Records[at].ArmedAt == 0 && !r.Records[at].Running && r.Records[at].Result != member.Failed {
			out = out.With(int(i))
		}
	}
	return normalize(out)
}

// HasArmed reports whether robot i is in the open batch of a rollout, and the log shows that it has
// requested its switch. From IntermittentLevel on, a voter permits no switch before that; see AwaitsSwitch.
func (s *State) HasArmed(rollout uint64, i member.Index) bool {
	return slices.ContainsFunc(s.openRollouts(), func(r *Rollout) bool {
		at, found := r.record(i)
		return r.ID == rollout && r.Open.Has(int(i)) && found && r.Records[at].Phase == member.Armed
	})
}

// AwaitsSwitch is like HasArmed, and also requires that the batch still waits for the switch that a requests.
// A request that was logged before the robot restarted does not count, because the robot's next report may
// defer it. In either case the batch could end, and its stage pass, while the robot is on trial.
func (s *State) AwaitsSwitch(rollout uint64, a *order.Armed) bool {
	return s.HasArmed(rollout, a.Robot) && slices.ContainsFunc(s.openRollouts(), func(r *Rollout) bool {
		if r.ID != rollout {
			return false
		}
		at, _ := r.record(a.Robot)
		s, rec := s.withRollout(r), &r.Records[at]
		overdue := s.statusOf(a.Robot) == deferred && s.armedTooLong(rec)
		return member.SameStart(rec.Sequence, a.Sequence) && !overdue
	})
}

// fillVacancies takes offline robots out of the open batch, and exchanges them with online robots of
// later waves. It reports whether it changed anything.
func (s *State) fillVacancies() bool {
	r, vacant := s.Rollout, s.vacancies()
	if len(vacant) == 0 {
		return false
	}
	withdrawn, own := intersect(vacant, r.Open), r.cohortIndex()
	online := r.rankSubstitutes(minus(r.substitutes(), s.confirmedOffline()), &s.Electorate)
	replaceable := intersect(vacant, s.confirmedOffline())
	for _, i := range members(replaceable) {
		out := intersect(r.Plan.Choice.computersOf(i), r.Cohorts[own])
		if len(out) == 0 || !subset(out, replaceable) { // its robot has moved already, or is partly online
			continue
		}
		at := slices.IndexFunc(online, func(c substitute) bool { return s.mayReplace(c.robot, i, vacant) })
		if at < 0 || s.Offline.Has(int(online[at].robot)) {
			continue
		}
		from := online[at].wave
		in := intersect(r.Plan.Choice.computersOf(online[at].robot), r.Cohorts[from])
		r.Cohorts = slices.Clone(r.Cohorts)
		r.Cohorts[own], r.Cohorts[from] = union(minus(r.Cohorts[own], out), in), union(minus(r.Cohorts[from], in), out)
		online = slices.DeleteFunc(online, func(c substitute) bool { return in.Has(int(c.robot)) })
		withdrawn, r.StageAt = union(withdrawn, out), s.Clock
	}
	r.Open, r.Opened, r.Deferred = minus(r.Open, withdrawn), minus(r.Opened, withdrawn), minus(r.Deferred, withdrawn)
	r.Records = slices.DeleteFunc(r.Records, func(rec Record) bool { return withdrawn.Has(int(rec.Robot)) })
	return len(withdrawn) > 0
}

// cohortIndex returns the index in Cohorts of the current stage, which is the canary stage or a wave.
func (r *Rollout) cohortIndex() int {
	if r.Stage == order.Canary {
		return 0
	}
	return int(r.Wave)
}

// substitutes returns the robots of later waves that the plan allows to move to the current stage.
func (r *Rollout) substitutes() (out member.Set) {
	c := &r.Plan.Choice
	for _, wave := range r.Cohorts[r.cohortIndex()+1:] {
		out = union(out, wave)
	}
	if r.Stage == order.Canary && len(c.First)+len(c.Substitutes) > 0 {
		out = intersect(out, c.Substitutes)
	}
	return minus(out, union(c.Together, c.Fixed))
}

// A substitute is a robot that can move to the current stage from a later wave.
type substitute struct {
	candidate
	wave int
}

// rankSubstitutes sorts robots by wave, and then by the rank that assigned them to their waves. In
// the canary stage, voters come last.
func (r *Rollout) rankSubstitutes(robots member.Set, e *order.Electorate) (out []substitute) {
	for wave, cohort := range r.Cohorts {
		for _, i := range members(intersect(cohort, robots)) {
			c := candidate{robot: i, rank: rank(r.PlanDigest, r.Plan.Seed, r.Extract.Key(i))}
			if r.Stage == order.Canary && e.Has(i) {
				c.late = 1
			}
			out = append(out, substitute{c, wave})
		}
	}
	slices.SortStableFunc(out, func(a, b substitute) int {
		return cmp.Or(cmp.Compare(a.late, b.late), cmp.Compare(a.wave, b.wave), bytes.Compare(a.rank[:], b.rank[:]))
	})
	return out
}

// mayReplace reports whether the robot in may take the place of the robot out. As in pickCanaries, a
// second voter becomes a canary only if its variant would otherwise have no canary that can update.
func (s *State) mayReplace(in, out member.Index, vacant member.Set) bool {
	r := s.Rollout
	if r.Stage != order.Canary {
		return true
	}
	sameVariant := func(i member.Index) bool { return r.Extract.stratum(i).Variant == r.Extract.stratum(in).Variant }
	others := minus(r.Cohorts[0], vacant)
	return sameVariant(out) && (!s.Electorate.Has(in) || !votersIn(others, &s.Electorate) || !slices.ContainsFunc(members(others), sameVariant))
}

// awaitedOffline returns the offline robots that the current stage waits for, because none of its
// robots has committed the release. The canary stage always waits. A wave waits if its result would
// protect a later wave, or if no robot at all has the release. That wait is limited, so that robots
// in storage cannot keep a rollout from completing.
func (s *State) awaitedOffline() member.Set {
	r, vacant := s.Rollout, s.vacancies()
	if len(vacant) == 0 || len(s.robotsWith(intersect(r.cohort(), r.Opened), committed, silent)) > 0 {
		return nil
	}
	if r.Stage == order.Canary {
		return vacant
	}
	protected := r.substitutes()
	if !r.Plan.HoldsOnSilence() {
		protected = minus(protected, r.Plan.Choice.Last)
	}
	needed := len(protected) > 0 || len(s.robotsWith(minus(r.Opened, r.Bench), committed, silent)) == 0
	if needed && (s.Clock-r.StageAt < int64(r.Plan.InstallDeadlineSeconds) || r.Plan.HoldsOnSilence() && s.Time < r.Plan.halfLife()) {
		return vacant
	}
	return nil
}

// halfLife returns the time halfway between the plan's creation and its expiry.
func (p *Plan) halfLife() int64 { return p.Created + (p.Expires-p.Created)/2 }

// offlineReason describes the wait for the robots of awaitedOffline, or returns nil.
func (s *State) offlineReason() cause.Reason {
	r, off := s.Rollout, s.awaitedOffline()
	if len(off) == 0 {
		return nil
	}
	substitutes := ""
	if len(r.substitutes()) > 0 {
		substitutes = "true"
	}
	switch {
	case r.Stage == order.Canary:
		return because(cause.RolloutAwaitsOffline, off, "", "", substitutes)
	case r.Plan.HoldsOnSilence() && s.Time < r.Plan.halfLife():
		return because(cause.RolloutAwaitsOffline, off, formatTime(r.Plan.halfLife()), "", substitutes)
	}
	return because(cause.RolloutAwaitsOffline, off, "", r.Plan.InstallDeadlineSeconds, substitutes)
}
