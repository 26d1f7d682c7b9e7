package rollout

import (
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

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
