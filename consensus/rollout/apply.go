package rollout

import (
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// maxTime is the end of the year 9999, in Unix seconds. Later timestamps are invalid.
const maxTime = 253402300799

// ApplyLog decodes a log entry and applies it. An entry that cannot be decoded is rejected and
// advances only Index. If an entry's format is too new for the swarm's feature level, every build
// of Starling rejects the entry in that same way, so that the replicas stay identical.
func (s *State) ApplyLog(index uint64, data []byte) error {
	d, err := DecodeDecision(data)
	if err == nil {
		return s.Apply(index, d)
	}
	if err := s.mayApply(index); err != nil {
		return err
	}
	s.Index = index
	return fmt.Errorf("%w: %w", ErrDecision, err)
}

// mayApply rejects an index that was already applied and a feature level that this build does not
// support. It does not modify s.
func (s *State) mayApply(index uint64) error {
	if index <= s.Index {
		return fmt.Errorf("%w: index %d (the state is at index %d)", ErrApplied, index, s.Index)
	}
	if s.Level > order.Level {
		return fmt.Errorf("%w: the swarm is at feature level %d, but this version of Starling supports only level %d", ErrTooNew, s.Level, order.Level)
	}
	return nil
}

// Apply executes the decision at a log index. It is deterministic and defined for all inputs. An
// invalid decision returns an error and changes only Index, Time and Clock. Apply retains parts of
// d.
//
// Two errors leave the state entirely unchanged: ErrApplied and ErrTooNew. After ErrTooNew the
// replica must stop, because it cannot follow the other replicas.
//
// Every accepted decision also applies the timeouts that are due. They are undone if an earlier
// leader's clock proves to have been wrong; see applyTimeouts.
func (s *State) Apply(index uint64, d *Decision) error {
	if err := s.mayApply(index); err != nil {
		return err
	}
	before := *s
	s.Index = index
	if err := d.checkForm(); err != nil {
		return err
	}
	if d.Kind == KindSample && s.Level < feature.MetricComparisons { // reject before stamping, as older builds do
		return fmt.Errorf("%w: metric samples require feature level %d, but the swarm is at level %d", ErrDecision, feature.MetricComparisons, s.Level)
	}
	if d.Kind == KindCarry && s.Level < feature.CarriedState { // likewise
		return fmt.Errorf("%w: a carried state requires feature level %d, but the swarm is at level %d", ErrDecision, feature.CarriedState, s.Level)
	}
	if d.Kind == KindWithdraw && s.Level < feature.SignedRollbacks { // likewise
		return fmt.Errorf("%w: a rollback without a quorum is recorded from feature level %d on, but the swarm is at level %d", ErrDecision, feature.SignedRollbacks, s.Level)
	}
	if len(d.Offline)+len(d.Witnesses) > 0 && (s.Level < feature.BypassOffline || d.Kind != KindAdvance || !isNormalized(d.Offline) || len(d.Witnesses) > order.MaxVoters) { // older builds cannot decode it
		return fmt.Errorf("%w: only an advance at feature level %d or higher can list offline robots", ErrDecision, feature.BypassOffline)
	}
	s.stamp(d.Time)
	next := s.Clone()
	next.undoTimeouts()
	if err := next.apply(d); errors.Is(err, ErrTooNew) {
		*s = before
		return err
	} else if err != nil {
		return err
	}
	next.applyTimeouts()
	next.publishWaits()
	next.pruneSelections()
	next.chooseDisplayed()
	next.updateOrderIndex(s, d.Kind)
	*s = *next
	return nil
}

// stamp updates Time and Clock from the leader's timestamp t. If t is later than Time, Time becomes
// t. If t is earlier by more than the allowed clock skew, Time also becomes t. In that case an
// earlier leader's clock was wrong, and without the correction no honest voter could sign again.
// Clock measures robot deadlines. It never decreases, and grows by at most MaxGapSeconds per call.
func (s *State) stamp(t int64) {
	switch {
	case t > s.Time:
		s.Clock += min(t-s.Time, s.maxClockStep())
	case t >= s.Time-MaxAheadSeconds:
		return
	}
	s.Time = t
}

// apply dispatches d by its kind. It may modify s before it fails, so s must be a copy.
func (s *State) apply(d *Decision) error {
	if d.Kind == KindStart || d.Kind == KindIntent {
		if err := s.dropInheritance(); err != nil {
			return err
		}
	}
	switch d.Kind {
	case KindCarry:
		return s.carry(d.Carry)
	case KindStart:
		return s.start(d.Start)
	case KindIntent:
		return s.intent(d.Intent)
	case KindObserve:
		return s.observe(d.Observe)
	case KindAdvance:
		changed := s.setOffline(d.Offline)
		s.countWitnesses(d.Witnesses)
		if err := s.advance(); !changed || !errors.Is(err, ErrNotYet) {
			return err
		}
		return nil
	case KindPublish:
		return s.publish(d.Publish)
	case KindSetVoters:
		return s.setVoters(d.SetVoters)
	case KindLevel:
		return s.raiseLevel(d.Level, d.Observe)
	case KindCheckpoint:
		return nil
	case KindReport:
		return s.report(d.Report)
	case KindWithdraw:
		return s.withdraw(d.Withdrawal, d.Active)
	case KindSample:
		return s.sample(d.Observe)
	}
	return fmt.Errorf("%w: %s", ErrDecision, d.Kind)
}

// checkForm checks d's format and time, and that only the field for its kind is set.
func (d *Decision) checkForm() error {
	if d == nil || d.Format != DecisionFormat || d.Time < 0 || d.Time > maxTime {
		return fmt.Errorf("%w: invalid format or time", ErrDecision)
	}
	var got Kind
	set := 0
	for _, f := range []struct {
		is   bool
		kind Kind
	}{
		{d.Start != nil, KindStart}, {len(d.Intent) > 0, KindIntent}, {len(d.Observe) > 0 && d.Kind != KindLevel && d.Kind != KindSample, KindObserve}, {len(d.Publish) > 0, KindPublish},
		{d.SetVoters != nil, KindSetVoters}, {d.Level != 0, KindLevel}, {len(d.Report) > 0, KindReport}, {len(d.Observe) > 0 && d.Kind == KindSample, KindSample},
		{len(d.Carry) > 0, KindCarry},
		{len(d.Withdrawal)+len(d.Active) > 0, KindWithdraw},
	} {
		if f.is {
			got, set = f.kind, set+1
		}
	}
	bare := d.Kind == KindAdvance || d.Kind == KindCheckpoint
	if (bare && set != 0) || (!bare && (set != 1 || got != d.Kind)) {
		return fmt.Errorf("%w: the fields do not match the kind %s", ErrDecision, d.Kind)
	}
	return nil
}

// orderContent returns the digest of the order without the fields that change in every order. From
// RecoveryLevel on it also covers the rollouts that the order does not show, so that nodes notice
// when they have to request those again.
func (s *State) orderContent() manifest.Digest {
	o := s.Order()
	o.Index, o.Time, o.Parent = 0, 0, manifest.Digest{}
	if s.Level >= feature.OrdersCoverConcurrent && len(s.Beside) > 0 {
		if hidden := slices.DeleteFunc(s.OpenRollouts(), func(r *order.Rollout) bool { return r.ID == s.Rollout.ID }); len(hidden) > 0 {
			return manifest.Sum(canonical.Encode([]any{o, hidden}))
		}
	}
	return o.Digest()
}

// updateOrderIndex gives the order a new index in three cases: the order's content has changed, the
// decision is a checkpoint or a carry, or the previous order's time is in the future. In the last
// case, no voter would sign the previous order. The argument before is the state before the decision.
func (s *State) updateOrderIndex(before *State, k Kind) {
	if k != KindCheckpoint && k != KindCarry && s.OrderTime <= s.Time && s.orderContent() == before.orderContent() {
		return
	}
	s.OrderIndex, s.OrderTime = s.Index, s.Time
	if !s.Successor.IsZero() {
		s.Parent, s.Successor = s.Successor, manifest.Digest{}
	}
	if s.Electorate.Version != before.Electorate.Version {
		s.Successor = s.Order().Digest()
	}
}

// checkOrderSize returns ErrFull unless the order stays within order.MaxBytes for every possible
// outcome of the rollout. The size is checked in advance so that a later decision can always record
// a failure without making the order too large.
func (s *State) checkOrderSize() error {
	o := s.Order()
	o.Quarantine = make([]manifest.Digest, order.MaxQuarantine)
	if o.Rollout != nil {
		full := make(manifest.Bitmap, maxSetBytes)
		o.Rollout.Open, o.Rollout.Opened, o.Rollout.Fetch = full, full, full
		o.Rollout.Reason = string(make([]byte, order.MaxReasonBytes))
	}
	if n := len(o.Encode()); n > order.MaxBytes {
		return fmt.Errorf("%w: the swarm state could grow to %d bytes, but the limit is %d; use fewer components or shorter version names", ErrFull, n, order.MaxBytes)
	}
	return nil
}

// Lapsed holds the status that a rollout had before a timeout ended or held it, so that the timeout
// can be undone. This is necessary because State.Time comes from the leader's clock, and is
// unconfirmed until the voters sign an order with that time.
type Lapsed struct {
	At     int64        `cbor:"0,keyasint"` // State.Time
	Status order.Status `cbor:"1,keyasint"` // Running or Held
	Held   HeldBy       `cbor:"2,keyasint"`
	Reason string       `cbor:"3,keyasint"`
	Open   member.Set   `cbor:"4,keyasint"`
	Code   cause.Code   `cbor:"5,keyasint,omitempty"` // see Rollout.Code
}

// applyTimeouts applies the transitions that depend only on Time. It closes the open batch of an
// expired plan, and shortens an operator lease that is longer than the plan allows. As soon as an
// order has the correct time again, a leader has therefore gained nothing from an earlier false
// timestamp. Only s.Rollout is checked. Other rollouts have no open batch, and they expire when
// they next appear in an order.
func (s *State) applyTimeouts() {
	r := s.Rollout
	if r == nil || r.checkInProgress() != nil {
		return
	}
	r.LeaseUntil = min(r.LeaseUntil, s.Time+int64(r.Plan.LeaseSeconds))
	if s.expired() {
		s.updateDeferred()
		s.expire()
	} else if s.Time > r.Plan.Expires && subset(r.Open, r.Deferrals.Extra) {
		r.Open = nil
	}
}

// undoTimeouts restores a rollout that a timeout ended or held, if Time has since moved back to
// before the timeout. Time decreases only if an earlier leader's clock was too far ahead. No voter
// can have signed an order with that wrong time. A voter that had done so would reject the next
// order, because that order has an earlier time.
func (s *State) undoTimeouts() {
	r := s.Rollout
	if r == nil || r.Lapsed == nil || s.Time >= r.Lapsed.At {
		return
	}
	was := r.Lapsed
	r.Lapsed = nil
	if r.Status != order.Expired && r.Held != ByLease {
		return // an operator has acted since
	}
	r.Status, r.Held, r.Reason, r.Code, r.Open = was.Status, was.Held, was.Reason, was.Code, was.Open
	if r.violatesVoterRule(r.Open, &s.Electorate) {
		r.Open = nil // a robot became a voter meanwhile and needs its own batch
	}
}

// expired reports whether the plan has expired before every robot was in a batch. A rollout in its
// final soak stage does not expire. A stage that waits for deferred robots or a window does.
func (s *State) expired() bool {
	r := s.Rollout
	return s.Time > r.Plan.Expires && r.Stage < order.Soak && (!subset(r.all(), union(r.Opened, intersect(r.cohort(), s.bypassed()))) || s.awaitsDeferred() || s.windowWait() != nil)
}

// expire ends a rollout whose plan has expired.
func (s *State) expire() {
	s.recordTimeout()
	s.end(order.Expired, because(cause.RolloutPlanExpired, nil))
}

// holdByLease holds a rollout whose operator lease has expired. The argument passed names the
// stage that was allowed to complete first, if any.
func (s *State) holdByLease(passed string) {
	s.recordTimeout()
	s.hold(ByLease, because(cause.RolloutLeaseExpired, nil, passed))
}

// recordTimeout saves the rollout's status in Lapsed before a timeout changes it. If the rollout is
// already held because its lease expired, Lapsed keeps the status from before that hold.
func (s *State) recordTimeout() {
	r := s.Rollout
	was := Lapsed{At: s.Time, Status: r.Status, Held: r.Held, Reason: r.Reason, Code: r.Code, Open: r.Open}
	if r.Held == ByLease && r.Lapsed != nil {
		was = *r.Lapsed
		was.At = s.Time
	}
	r.Lapsed = &was
}
