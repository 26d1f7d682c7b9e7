package rollout

import (
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// Lapsed saves a rollout's status from before a timeout ended or held it. State.Time is only the
// leader's claim until voters sign an order with that time, so a timeout must be reversible.
type Lapsed struct {
	At     int64        `cbor:"0,keyasint"` // State.Time
	Status order.Status `cbor:"1,keyasint"` // Running or Held
	Held   HeldBy       `cbor:"2,keyasint"`
	Reason string       `cbor:"3,keyasint"`
	Open   member.Set   `cbor:"4,keyasint"`
}

// applyTimeouts applies the transitions that depend only on Time. An expired plan has no open
// batch, and no lease is longer than the plan allows. Nothing that a leader achieved with a false
// time therefore survives an order with a correct time. A rollout that orders do not show has no
// open batch; it expires when it is shown.
func (s *State) applyTimeouts() {
	r := s.Rollout
	if r == nil || r.checkInProgress() != nil {
		return
	}
	r.LeaseUntil = min(r.LeaseUntil, s.Time+int64(r.Plan.LeaseSeconds))
	if s.expired() {
		s.updateDeferred()
		s.expire()
	}
}

// undoTimeouts restores a rollout that was ended or held at a time that proved to be wrong. Time
// decreases only if an earlier leader's clock was too far ahead. No voter can have signed an order
// with that time, or it would reject the next order as older.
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
	r.Status, r.Held, r.Reason, r.Open = was.Status, was.Held, was.Reason, was.Open
	if r.violatesVoterRule(r.Open, &s.Electorate) {
		r.Open = nil // a robot became a voter meanwhile and needs its own batch
	}
}

// expired reports whether the plan has expired before every robot was in a batch. A rollout in its
// final soak continues.
func (s *State) expired() bool {
	r := s.Rollout
	return s.Time > r.Plan.Expires && r.Stage < order.Soak && !subset(r.all(), r.Opened)
}

// expire ends a rollout whose plan has expired.
func (s *State) expire() {
	s.recordTimeout()
	s.end(order.Expired, "the plan expired before every robot had its turn; sign a new one to go on")
}

// holdByLease holds a rollout whose operator lease has expired.
func (s *State) holdByLease(why string) {
	s.recordTimeout()
	s.hold(ByLease, why)
}

// recordTimeout saves the rollout's status in Lapsed. If the lease has already expired, it keeps
// the status from before that.
func (s *State) recordTimeout() {
	r := s.Rollout
	was := Lapsed{At: s.Time, Status: r.Status, Held: r.Held, Reason: r.Reason, Open: r.Open}
	if r.Held == ByLease && r.Lapsed != nil {
		was = *r.Lapsed
		was.At = s.Time
	}
	r.Lapsed = &was
}
