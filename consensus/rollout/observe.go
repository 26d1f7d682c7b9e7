package rollout

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/gossip/member"
)

// errNotOurs marks a report that does not apply to this rollout.
var errNotOurs = errors.New("the report is not about this rollout")

// observe merges signed health reports into the robots' records. One bad signature rejects the
// whole decision, because an honest leader verifies every report. Old or unrelated reports are
// skipped; if all are skipped, the error is ErrOldNews. If the failures exceed a gate's limit, the
// rollout stops immediately, without waiting for an advance decision.
func (s *State) observe(reports [][]byte) error {
	if !s.live() {
		return fmt.Errorf("%w: no rollout is in progress", ErrNoRollout)
	}
	total := lists.Sum(reports, func(data []byte) int { return len(data) })
	if len(reports) > MaxObserved || total > MaxObservedBytes {
		return fmt.Errorf("%w: %d reports with %d bytes exceed the limit of %d reports and %d bytes", ErrDecision, len(reports), total, MaxObserved, MaxObservedBytes)
	}
	merged := 0
	for i, data := range reports {
		h, _, err := member.OpenHealth(data, s.Swarm, s.robotKey)
		if err != nil {
			return fmt.Errorf("report %d of %d: %w", i+1, len(reports), err)
		}
		s.forEachRollout(func() {
			if s.concerns(h) == nil {
				s.merge(h)
				merged++
			} else if s.lacksSettingsFailure(h) {
				s.mergeSettingsFailure(h)
				merged++
			}
		})
	}
	if merged == 0 {
		return fmt.Errorf("%w: all %d reports are outdated or come from robots that are in no batch", ErrOldNews, len(reports))
	}
	s.forEachRollout(func() { s.enforceGates() })
	return nil
}

// robotKey returns robot i's key from the newest rollout that includes it.
func (s *State) robotKey(i member.Index) (k envelope.Key) {
	for _, r := range s.unfinishedRollouts() {
		if k = r.Extract.Key(i); !k.IsZero() {
			break
		}
	}
	return k
}

// concerns returns nil if report h is relevant to s.Rollout. The report must come from a robot that
// has been in a batch. It must also have been made after the rollout started, and be newer than the
// robot's record.
func (s *State) concerns(h *member.Health) error {
	r := s.Rollout
	if h.Component != r.Plan.Component || !r.Opened.Has(int(h.Robot)) {
		return errNotOurs
	}
	if s.predates(h) {
		return errNotOurs
	}
	at, found := r.record(h.Robot)
	if found && h.Sequence <= r.Records[at].Sequence {
		return errNotOurs
	}
	if s.isEarlierAttempt(h, r.Plan.Release.Digest) && !(found && r.Records[at].Running) { // otherwise it has left the release just now
		return errNotOurs
	}
	return nil
}

// isEarlierAttempt reports whether h is about a rollback of the release that belongs to an earlier rollout
// than s.Rollout. A robot repeats that report, with the newest order, until it tries the release again.
func (s *State) isEarlierAttempt(h *member.Health, release manifest.Digest) bool {
	return s.Level >= ignoresEarlierAttempts && h.Release == release && h.RolledBackBefore(s.Rollout.ID)
}

// Lacks reports whether the verified report h contains evidence that is missing from the state: a
// failure that has not been counted, or proof that a robot counted as lost is alive. A voter that
// holds such a report signs no order until the leader has logged the report. A leader can therefore
// neither hide nor invent a failure.
func (s *State) Lacks(h *member.Health) bool {
	return slices.ContainsFunc(s.unfinishedRollouts(), func(r *Rollout) bool { return s.withRollout(r).lacks(h) })
}

func (s *State) lacks(h *member.Health) bool {
	if s.concerns(h) != nil {
		return s.lacksSettingsFailure(h)
	}
	st := s.statusOf(h.Robot)
	fails := h.Result == member.Failed && h.Release == s.Rollout.Plan.Release.Digest
	return st == lost || (fails && st != failed)
}

// fillsGap reports whether s contains evidence that was missing from the earlier state given as
// older; see Lacks. A voter that holds this evidence never signs the order of the earlier state. If
// logging the evidence did not change the order, a checkpoint is needed to produce a new order that
// the voter can sign.
func (s *State) fillsGap(older *State) bool {
	now := s.unfinishedRollouts()
	for _, was := range older.unfinishedRollouts() {
		i := slices.IndexFunc(now, func(r *Rollout) bool { return r.ID == was.ID })
		if i < 0 || s.withRollout(now[i]).fillsGapOf(older.withRollout(was)) { // an ended rollout lacks nothing
			return true
		}
	}
	return false
}

func (s *State) fillsGapOf(older *State) bool {
	opened := older.Rollout.Opened
	return len(minus(s.robotsWith(opened, failed), older.robotsWith(opened, failed))) > 0 ||
		len(minus(older.robotsWith(opened, lost), s.robotsWith(opened, lost))) > 0
}

// merge updates the robot's record from a report that concerns the rollout.
func (s *State) merge(h *member.Health) {
	r := s.Rollout
	s.noteReadiness(h)
	rec := s.merged(h)
	if at, found := r.record(h.Robot); found {
		r.Records[at] = rec
	} else {
		r.Records = slices.Insert(r.Records, at, rec)
	}
}

// merged returns the robot's record as updated by h, without modifying s.
func (s *State) merged(h *member.Health) Record {
	r := s.Rollout
	was := Record{Robot: h.Robot, Boot: uint16(h.Boot)}
	if at, found := r.record(h.Robot); found {
		was = r.Records[at]
	}
	rec := was
	about := h.Release == r.Plan.Release.Digest
	rec.Sequence, rec.Leaving, rec.SeenAt = h.Sequence, h.Leaving, s.Clock
	rec.Running = h.Running == r.Plan.Release.Digest
	rec.Phase = member.Idle
	if about {
		rec.Phase = h.Phase
	}
	if rec.Phase != was.Phase && (rec.Phase == member.Armed || rec.Phase == member.Trial) {
		rec.ArmedAt = s.Clock
	}
	rec.mergeHealthy(h)
	if s.Level >= feature.SoakAcrossBoots && rec.committed() {
		rec.Before = max(rec.Before, h.HealthyBefore())
	}
	s.mergeResult(&rec, &was, h, about)
	return rec
}

// mergeHealthy updates the time for which the robot has been healthy since it committed the
// release. Times from different boots are added up. Within one boot the newest reported value is
// used even if it is lower, because a failed probe resets the robot's count.
func (rec *Record) mergeHealthy(h *member.Health) {
	if b := uint16(h.Boot); b != rec.Boot {
		rec.Boot = b
		rec.Before, rec.Healthy = satAdd(rec.Before, rec.Healthy), 0
	}
	if rec.committed() {
		rec.Healthy = h.Healthy
	} else {
		rec.Before, rec.Healthy = 0, 0
	}
}

// committed reports whether the robot runs the release and is past its trial.
func (rec *Record) committed() bool {
	return rec.Running && (rec.Phase < member.Armed || rec.Phase == member.Committed)
}

// healthy returns the seconds that the release has been healthy since its commit.
func (rec *Record) healthy() uint32 { return satAdd(rec.Before, rec.Healthy) }

func satAdd(a, b uint32) uint32 {
	if a > math.MaxUint32-b {
		return math.MaxUint32
	}
	return a + b
}

// mergeResult stores the newest result, except that Failed is permanent. A robot has failed if it
// reports a failure, rolls back on its own, or stops running the release; but see
// needsExplicitFailure.
func (s *State) mergeResult(rec, was *Record, h *member.Health, about bool) {
	had := was.Running
	if was.Phase == member.Trial && s.Rollout.Plan.HoldsOnSilence() {
		had = false // the power may have failed just before the switch
	}
	unasked := s.Rollout.checkInProgress() == nil
	why := ""
	switch {
	case was.Result == member.Failed:
		return
	case about && h.Result == member.Failed:
		why = legacy.RecordFailed
	case unasked && about && (h.Phase == member.Reverting || h.Phase == member.Reverted):
		why = legacy.RecordRolledBack
	case unasked && had && !rec.Running:
		why = legacy.RecordLeft
	case about:
		rec.Result = h.Result
		return
	default:
		rec.Result = member.Unknown
		return
	}
	if why != legacy.RecordFailed && s.needsExplicitFailure() {
		rec.Result = member.Deferred
		return
	}
	s.markFailed(rec, h, why)
}

// markFailed records a robot's failure with the reason in its report, or else with why.
func (s *State) markFailed(rec *Record, h *member.Health, why string) {
	rec.Result = member.Failed
	if h.Reason != "" {
		why = singleLine(h.Reason)
	}
	if reasons := lists.Count(s.Rollout.Records, func(o Record) bool { return o.Reason != "" }); reasons < MaxReasons {
		rec.Reason = why
	}
}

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
	if s.Level < feature.ArmedUntilLost {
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
	if r.Open.Has(int(i)) && s.Clock-r.BatchAt < int64(r.Plan.InstallDeadlineSeconds) {
		return waiting
	}
	return deferred
}

// switching returns the robots, from any batch, that are in the middle of a switch: armed, on trial
// or rolling back.
func (s *State) switching() member.Set {
	return s.robotsWith(s.Rollout.Opened, inFlight)
}

// leavingFailedTrial returns the online robots that have failed their trial and are still rolling back.
// They are out of service, although they no longer keep their batch open. Like a trial, this counts for
// the silence deadline at most.
func (s *State) leavingFailedTrial() (out member.Set) {
	r := s.Rollout
	for _, i := range members(s.robotsWith(r.Opened, failed)) {
		rec := s.onlineRecord(i)
		rollsBack := rec != nil && rec.Phase == member.Reverting && s.Clock-rec.ArmedAt < int64(r.Plan.SilenceDeadlineSeconds)
		if rollsBack && s.Level >= countsFailedUntilRolledBack {
			out = out.With(int(i))
		}
	}
	return out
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
