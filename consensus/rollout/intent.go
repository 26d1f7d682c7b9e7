package rollout

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
)

// MaxIntentReason is the maximum length of Intent.Reason, in bytes.
const MaxIntentReason = 200

// openIntent verifies an intent and checks that its counter is new for every signing key. It
// returns those keys for recordCounter.
func (s *State) openIntent(data []byte) (*Intent, []envelope.Key, error) {
	var in Intent
	e, err := open(data, envelope.Intent, s.Swarm, s.Roles.Plan, SkipIntentFormat, &in)
	if err != nil {
		return nil, nil, err
	}
	if (in.Format == SkipIntentFormat) != (in.Verb == VerbSkip) || (in.Format == SkipIntentFormat && s.Level < feature.SkipRobots) {
		return nil, nil, fmt.Errorf("%w: command of format %d to %s: skipping robots requires format %d and feature level %d, but the swarm is at level %d",
			ErrImpossible, in.Format, in.Verb, SkipIntentFormat, feature.SkipRobots, s.Level)
	}
	if in.Format != e.Format || (in.Format != IntentFormat && in.Format != SkipIntentFormat) || in.Swarm != s.Swarm || len(in.Reason) > MaxIntentReason || in.Counter == 0 {
		return nil, nil, fmt.Errorf("%w: invalid command (format %d, swarm %q, counter %d)", ErrDecision, in.Format, in.Swarm, in.Counter)
	}
	var keys []envelope.Key
	for _, sig := range e.Signatures {
		if !slices.Contains(s.Roles.Plan.Keys, sig.Key) {
			continue
		}
		if at, found := s.counter(sig.Key); found && in.Counter == s.Counters[at].Value {
			return nil, nil, fmt.Errorf("%w: counter %d of key %s: %w", ErrReplay, in.Counter, sig.Key.Short(), ErrSeen)
		} else if found && in.Counter < s.Counters[at].Value {
			return nil, nil, legacy.CounterUsedError(ErrReplay, in.Counter, sig.Key.Short(), s.Counters[at].Value)
		}
		keys = append(keys, sig.Key)
	}
	return &in, keys, nil
}

func (s *State) counter(k envelope.Key) (int, bool) {
	return slices.BinarySearchFunc(s.Counters, k, func(c order.Counter, k envelope.Key) int { return bytes.Compare(c.Key[:], k[:]) })
}

// recordCounter records that the given keys have used a counter value. If the table of counters is
// full, it drops the keys that may not sign plans, because their intents are rejected anyway.
func (s *State) recordCounter(keys []envelope.Key, value uint64) error {
	for _, k := range keys {
		at, found := s.counter(k)
		if found {
			s.Counters[at].Value = value
			continue
		}
		if len(s.Counters) >= order.MaxCounters {
			s.Counters = slices.DeleteFunc(s.Counters, func(c order.Counter) bool { return !slices.Contains(s.Roles.Plan.Keys, c.Key) })
			at, _ = s.counter(k)
		}
		if len(s.Counters) >= order.MaxCounters {
			return fmt.Errorf("%w: a swarm supports at most %d operator keys", ErrFull, order.MaxCounters)
		}
		s.Counters = slices.Insert(s.Counters, at, order.Counter{Key: k, Value: value})
	}
	return nil
}

// intent executes an operator's command. A command that changes nothing is still accepted and
// consumes its counter.
func (s *State) intent(data []byte) error {
	in, keys, err := s.openIntent(data)
	if err != nil {
		return err
	}
	if err := s.selectRollout(in); err != nil {
		return err
	}
	switch in.Verb {
	case VerbPause:
		err = s.pause(in)
	case VerbResume:
		err = s.resume()
	case VerbRollback:
		settings := s.activeSettings()
		if err = s.rollbackWithNeeds(in); err == nil {
			err = s.checkSettingsInUse(settings)
		}
	case VerbRenew:
		err = s.Rollout.checkInProgress()
	case VerbSkip:
		if in.Robots == nil {
			return fmt.Errorf("%w: the command names no robots to skip", ErrDecision)
		}
		err = s.skip(*in.Robots)
	default:
		err = fmt.Errorf("%w: unknown command %q", ErrDecision, in.Verb)
	}
	if err != nil {
		return err
	}
	s.renewLease()
	return s.recordCounter(keys, in.Counter)
}

// selectRollout sets s.Rollout to the rollout that the intent names. A concurrent rollout is
// dropped from the state when it ends, and cannot be selected afterwards. To roll back the release
// of a dropped rollout, an intent must name the latest rollout and the release to return to.
func (s *State) selectRollout(in *Intent) error {
	for _, r := range s.openRollouts() {
		if r.ID == in.Rollout {
			s.display(r)
			return nil
		}
	}
	if r := s.Rollout; r != nil && r.ID == in.Rollout {
		return nil
	}
	if in.Rollout != s.Rollouts || (s.Rollout == nil && in.Verb != VerbRollback) || (s.Rollout != nil && s.Rollout.ID != in.Rollout && in.To.IsZero()) {
		return fmt.Errorf("%w: rollout %d (the latest rollout is %d)", ErrNoRollout, in.Rollout, s.Rollouts)
	}
	return nil
}

// renewLease extends the operator's lease on s.Rollout. The lease is the time that the rollout may
// run without an operator command before Plan.OnOperatorLost applies.
func (s *State) renewLease() {
	if r := s.Rollout; r != nil && r.Plan.LeaseSeconds > 0 {
		r.LeaseUntil = s.Time + int64(r.Plan.LeaseSeconds)
	}
}

// checkInProgress returns ErrNoRollout if r cannot be paused, resumed or renewed any more.
func (r *Rollout) checkInProgress() error {
	if r.Status.Final() || r.Status == order.RollingOff || r.draining() {
		return fmt.Errorf("%w: rollout %d is %s", ErrNoRollout, r.ID, terms.Status(r.Status.String()))
	}
	return nil
}

// pause holds the rollout at the operator's request. If the rollout is already held because of a
// gate, a report, a stall or a metric, that hold stays, because its reason is more useful to the
// operator.
func (s *State) pause(in *Intent) error {
	r := s.Rollout
	if err := r.checkInProgress(); err != nil {
		return err
	}
	known := r.Held == ByGate || r.Held == ByReport || r.Held == ByStall || r.Held == ByMetrics || (r.Held == ByOperator && in.Reason == "")
	if !known {
		s.hold(ByOperator, legacy.CommandReason(cause.RolloutPaused, in.Reason))
	}
	return nil
}

// resume continues a held rollout. The operator is assumed to have seen the problems so far, so
// robots that failed, stopped reporting or could not switch are excused: no gate counts them any
// more. If the rollout was held because a stage had passed, it enters the next stage. Resuming a
// rollout that is already running excuses robots in the same way.
func (s *State) resume() error {
	r := s.Rollout
	if err := r.checkInProgress(); err != nil {
		return err
	}
	excused := r.Excused
	for _, i := range members(minus(r.Opened, s.outsideWindow())) { // waiting for a window is no problem
		if st := s.statusOf(i); st == failed || st == lost || st == silent || (st == deferred && !r.Open.Has(int(i))) {
			r.Excused = union(r.Excused, setOf(i))
		}
	}
	s.excuseOffline(excused)
	if r.Status == order.Running {
		r.Awaited = nil
	}
	passed := r.Held == ByPass
	r.BatchAt, r.StageAt = s.Clock, s.Clock // restart the batch and stage deadlines
	r.proceed()
	if passed {
		s.enterStage(r.nextStage(r.Stage, r.Wave))
	}
	return nil
}

// skip removes robots from a rollout. No batch waits for them, no gate counts them, and they catch
// up after the rollout ends. A canary that is skipped before the canary stage ends is replaced by
// another robot of the same variant.
func (s *State) skip(set member.Set) error {
	r := s.Rollout
	if err := r.checkInProgress(); err != nil {
		return err
	}
	if !isNormalized(set) || len(set) == 0 || !subset(set, r.Extract.Robots) {
		return fmt.Errorf("%w: only robots of this rollout can be skipped", ErrDecision)
	}
	if err := s.checkNotSwitching(set); err != nil {
		return err
	}
	if left := minus(union(r.all(), r.Bench), set); len(left) == 0 {
		return fmt.Errorf("%w: cannot skip all robots; roll back instead", ErrImpossible)
	}
	canaries := intersect(r.Cohorts[0], set)
	r.Cohorts = slices.Clone(r.Cohorts)
	for i := range r.Cohorts {
		r.Cohorts[i] = minus(r.Cohorts[i], set)
	}
	r.Bench, r.Open, r.Opened = minus(r.Bench, set), minus(r.Open, set), minus(r.Opened, set)
	r.Deferred, r.Excused, r.Skipped = minus(r.Deferred, set), minus(r.Excused, set), union(r.Skipped, set)
	r.Recalled = minus(r.Recalled, set)
	r.Records = slices.DeleteFunc(r.Records, func(rec Record) bool { return set.Has(int(rec.Robot)) })
	if r.Stage <= order.Canary {
		r.replaceCanaries(canaries, union(s.Offline, r.Plan.Choice.Fixed), &s.Electorate)
	}
	return nil
}

// checkNotSwitching returns an error if a robot in set is in the middle of its update. An offline robot
// is exempt from ApartLevel on: by skipping it, the operator declares that the release is not at fault.
func (s *State) checkNotSwitching(set member.Set) error {
	switching, until := intersect(set, s.switching()), "the update has ended"
	if s.Level >= feature.SkipOfflineUpdate {
		switching, until = minus(switching, s.Offline), until+", or until the voters have noticed that the robot is offline"
	}
	if len(switching) == 0 {
		return nil
	}
	return cause.Errorf(cause.Cause{Code: cause.RobotUpdating}, "%w", busyRobot("cannot skip "+robots(switching)+" in the middle of an update; wait until "+until))
}

// replaceCanaries replaces each canary in the set gone with a robot of the same variant from a
// later wave, if there is such a robot. It prefers robots outside the set unavailable, and then
// non-voters.
func (r *Rollout) replaceCanaries(gone, unavailable member.Set, e *order.Electorate) {
	better := func(a, b int) bool {
		if unavailable.Has(a) != unavailable.Has(b) {
			return unavailable.Has(b)
		}
		return e.Has(member.Index(b)) && !e.Has(member.Index(a))
	}
	var spare []member.Index // further computers of the robots that have moved
	for _, i := range members(gone) {
		if at := slices.IndexFunc(spare, func(n member.Index) bool { return r.Extract.stratum(n).Variant == r.Extract.stratum(i).Variant }); at >= 0 {
			spare = slices.Delete(spare, at, at+1)
			continue
		}
		best, from := -1, 0
		for w := 1; w < len(r.Cohorts); w++ {
			for _, n := range minus(r.Cohorts[w], r.Plan.Choice.Together).All() {
				if r.Extract.stratum(member.Index(n)).Variant == r.Extract.stratum(i).Variant && (best < 0 || better(n, best)) {
					best, from = n, w
				}
			}
		}
		if best >= 0 {
			one := intersect(r.Plan.Choice.computersOf(member.Index(best)), r.Cohorts[from])
			spare = append(spare, members(minus(one, setOf(member.Index(best))))...)
			r.Cohorts[0], r.Cohorts[from] = union(r.Cohorts[0], one), minus(r.Cohorts[from], one)
		}
	}
}
