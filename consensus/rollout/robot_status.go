package rollout

import (
	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/gossip/member"
)

// A robotStatus is the status of one robot of a batch, derived from its record, the plan's
// deadlines and State.Clock.
type robotStatus uint8

const (
	waiting     robotStatus = iota // has not armed
	inFlight                       // armed, on trial or rolling back
	committed                      // committed the release and reported recently
	silent                         // committed, but has stopped reporting
	deferred                       // cannot switch yet: busy, offline, disk full or unreachable
	failed                         // reported a failure or is back on the old release
	lost                           // silent since it armed, or never finished its trial
	interrupted                    // replaces lost if the plan holds on silence; see isInterrupted
)

// statusOf returns the status of robot i. Missing reports count against a robot only after the
// robot has requested its switch (armed). They never count against a robot that has announced a
// shutdown.
func (s *State) statusOf(i member.Index) robotStatus {
	r := s.Rollout
	at, found := r.record(i)
	if !found {
		return s.notArmed(i)
	}
	rec := &r.Records[at]
	quiet := s.Clock-rec.SeenAt >= int64(r.Plan.SilenceDeadlineSeconds) && !rec.Leaving
	since := s.Clock - rec.ArmedAt
	switch {
	case rec.Result == member.Failed:
		return failed
	case rec.committed() && quiet:
		return silent
	case rec.committed():
		return committed
	case !rec.Leaving && r.Open.Has(int(i)) && r.gathers():
		return waiting // for the rest of its group; see together.go
	case s.isInterrupted(rec):
		return interrupted
	case rec.Leaving || rec.Result == member.Deferred, r.Deferrals.blockedByWindow(i) && !r.Bench.Has(int(i)):
		return deferred
	case rec.Phase == member.Armed && quiet:
		return lost
	case rec.Phase == member.Armed && s.armedTooLong(rec):
		return deferred // its gate or the voters have not allowed the switch
	case rec.Phase == member.Armed:
		return inFlight
	case rec.Phase == member.Trial || rec.Phase == member.Reverting:
		// The robot's own watchdog ends a trial before the silence deadline, even when offline.
		if since >= int64(r.Plan.SilenceDeadlineSeconds) {
			return lost
		}
		return inFlight
	}
	return s.notArmed(i)
}

// armedTooLong reports whether an armed robot has waited for its switch beyond the install
// deadline. From RecoveryLevel on, the robot must have reported after that deadline, so that a
// robot that died after arming becomes lost instead. The margin is needed because the leader may
// log a robot's last report up to a quarter of the silence deadline after it was sent.
func (s *State) armedTooLong(rec *Record) bool {
	p := &s.Rollout.Plan
	if s.Level < RecoveryLevel {
		return s.Clock-rec.ArmedAt >= int64(p.InstallDeadlineSeconds)
	}
	return rec.SeenAt-rec.ArmedAt >= int64(p.InstallDeadlineSeconds)+int64(p.SilenceDeadlineSeconds)/2
}

// absentSeconds is how long a batch waits for a robot that was offline when the plan was made.
const absentSeconds = 300

// SecondsWaitedFor returns how long a batch waits for robot i if the robot reports nothing about
// the release.
func (p *Plan) SecondsWaitedFor(i member.Index) uint32 {
	if p.Choice.Last.Has(int(i)) {
		return min(absentSeconds, p.InstallDeadlineSeconds)
	}
	return p.InstallDeadlineSeconds
}

// absent reports whether robot i was offline when the plan was made and has not reported within
// absentSeconds of the batch opening.
func (s *State) absent(i member.Index) bool {
	r := s.Rollout
	_, found := r.record(i)
	return !found && r.Plan.Choice.Last.Has(int(i)) && s.Clock-r.BatchAt >= absentSeconds
}

// notArmed returns the status of a robot that has not yet requested its switch (armed). The robot
// is waiting until the install deadline of its batch, and deferred after that.
func (s *State) notArmed(i member.Index) robotStatus {
	r := s.Rollout
	if s.absent(i) || s.Offline.Has(int(i)) && s.bypassed().Has(int(i)) {
		return deferred
	}
	if d := &r.Deferrals; d.Extra.Has(int(i)) && (d.Locked.Has(int(i)) || s.Clock-r.BatchAt >= extraTurnSeconds) {
		return deferred
	}
	if r.Open.Has(int(i)) && (s.Clock-r.BatchAt < int64(r.Plan.InstallDeadlineSeconds) || planted.Is("wait-for-all")) {
		return waiting
	}
	return deferred
}

// switching returns the robots, from any batch, that are in the middle of a switch: armed, on trial
// or rolling back.
func (s *State) switching() member.Set {
	return s.robotsWith(s.Rollout.Opened, inFlight)
}

// robotsWith returns the robots in set that have one of the wanted statuses.
func (s *State) robotsWith(set member.Set, want ...robotStatus) member.Set {
	var out member.Set
	for _, i := range members(set) {
		st := s.statusOf(i)
		for _, w := range want {
			if st == w {
				out = out.With(int(i))
			}
		}
	}
	return normalize(out)
}

// unsettled returns the robots of the open batch that are waiting to switch or are still switching.
func (s *State) unsettled() member.Set { return s.robotsWith(s.Rollout.Open, waiting, inFlight) }
