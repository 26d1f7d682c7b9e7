package rollout

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// CarryFormat is the newest format of a Carry that this build reads and writes.
const CarryFormat = 1

// A Carry hands the state of one generation to the next, so that rollouts continue under new voters.
// It requires IntermittentLevel. It is signed by the genesis role, which already defines the initial
// state of a generation, and it is accepted only once and only for one genesis.
type Carry struct {
	Format  uint            `cbor:"0,keyasint"`
	Genesis manifest.Digest `cbor:"1,keyasint"` // of the new generation's genesis envelope
	State   []byte          `cbor:"2,keyasint"` // an encoded State
}

// Seal puts c into an unsigned envelope.
func (c *Carry) Seal(swarm string) *envelope.Envelope {
	return envelope.New(envelope.Carry, CarryFormat, envelope.SwarmScope(swarm), c)
}

// OpenCarry verifies and parses a Carry.
func OpenCarry(data []byte, swarm string, keys envelope.Keys) (*Carry, error) {
	var c Carry
	if _, err := open(data, envelope.Carry, swarm, keys, CarryFormat, &c); err != nil {
		return nil, err
	}
	return &c, nil
}

// IsCarryFor reports whether sealed holds a Carry for the genesis with the given digest. It does not
// verify the signature.
func IsCarryFor(sealed []byte, genesis manifest.Digest) (bool, error) {
	var c Carry
	e, err := envelope.Decode(sealed, envelope.Carry)
	if err == nil {
		err = e.Open(CarryFormat, &c)
	}
	return err == nil && c.Genesis == genesis, err
}

// An Inheritance marks a state that is waiting for a Carry. A genesis announces a Carry by showing a
// rollout. Orders keep showing that rollout meanwhile, because robots would otherwise abort their
// trials.
type Inheritance struct {
	_       struct{} `cbor:",toarray"`
	Genesis manifest.Digest
	Rollout order.Rollout
}

// inheritanceOf returns the Inheritance that the genesis with the given digest announces, or nil.
func inheritanceOf(g *order.Genesis, digest manifest.Digest) *Inheritance {
	if g.Order.Level < feature.CarriedState || g.Order.Rollout == nil {
		return nil
	}
	return &Inheritance{Genesis: digest, Rollout: *g.Order.Rollout}
}

// dropInheritance prepares a decision whose effect a later Carry would overwrite. If the announced
// rollout has ended, the decision goes ahead and the Carry is lost. Otherwise the decision must wait.
func (s *State) dropInheritance() error {
	if in := s.Inheritance; in != nil && !in.Rollout.Status.Final() {
		return fmt.Errorf("%w: the new voters have not received rollout %d yet; start the laptop that chose them, or choose the voters again: starling voters set", ErrBusy, in.Rollout.ID)
	}
	s.Inheritance = nil
	return nil
}

// carry replaces everything in s that is about releases and rollouts with the carried state.
func (s *State) carry(data []byte) error {
	var c Carry
	if _, err := open(data, envelope.Carry, s.Swarm, s.Roles.Genesis, CarryFormat, &c); err != nil {
		return err
	}
	if s.Inheritance == nil {
		return fmt.Errorf("%w: this generation expects no state from an earlier one", ErrSeen)
	}
	if s.Inheritance.Genesis != c.Genesis {
		return fmt.Errorf("%w: the carried state belongs to another bootstrap", ErrStale)
	}
	old, err := DecodeState(c.State)
	if err != nil {
		return err
	}
	if c.Format != CarryFormat || old.Swarm != s.Swarm || old.Level != s.Level || old.Rollouts != s.Rollouts || old.Generation >= s.Generation || old.Rollout == nil || old.Inheritance != nil {
		return fmt.Errorf("%w: the carried state does not match the bootstrap document", ErrDecision)
	}
	for _, r := range append(slices.Clip(old.Beside), old.Rollout) {
		if r.Generation == 0 {
			r.Generation = old.Generation
		}
		if r.violatesVoterRule(r.Open, &s.Electorate) {
			old.withRollout(r).recallBatch()
		}
	}
	old.Generation, old.Index, old.OrderIndex, old.Time, old.OrderTime = s.Generation, s.Index, s.OrderIndex, s.Time, s.OrderTime
	old.Electorate, old.Parent, old.Successor = s.Electorate, s.Parent, s.Successor
	old.Roles, old.TrustRoot, old.Trust, old.Roster, old.Counters, old.Halt = s.Roles, s.TrustRoot, s.Trust, s.Roster, s.Counters, s.Halt
	*s = *old
	return s.checkOrderSize()
}

// predates reports whether a robot made the report h before it knew of rollout s.Rollout.
func (s *State) predates(h *member.Health) bool {
	start := order.Pointer{Generation: s.Generation, Index: s.Rollout.Start}
	if s.Rollout.Generation != 0 {
		start.Generation = s.Rollout.Generation
	}
	return order.Pointer{Generation: h.Generation, Index: h.Order}.Before(start)
}

// Follow returns s with the progress that the newer order o shows. An operator needs it to carry a
// state if no voter is reachable. It returns nil if decisions were made since s that o does not
// describe, such as the start of another rollout.
func (s *State) Follow(o *order.Order) *State {
	if s.Generation == o.Generation && s.OrderIndex == o.Index && s.Parent == o.Parent { // split histories differ in Parent
		return s
	}
	if o.Rollout == nil || o.Rollouts != s.Rollouts || o.Level != s.Level {
		return nil
	}
	s = s.Clone()
	if o.Rollout.Status == order.Superseded {
		s = s.WithoutOpenRollouts()
	}
	shown := s.Rollout
	s.forEachRollout(func() {
		r := s.Rollout
		switch c := o.Component(r.Plan.Component); {
		case r.ID == o.Rollout.ID:
			shown = r
			s.followShown(o.Rollout)
		case r.draining():
		case o.Quarantined(r.Plan.Release.Digest):
			s.startRollback(legacy.ParseRolloutReason(r.Reason))
		case c != nil && c.Active == r.Plan.Release:
			s.enterStage(order.Done, r.Wave)
		}
	})
	if shown == nil || shown.ID != o.Rollout.ID || shown.PlanDigest != o.Rollout.Plan {
		return nil
	}
	s.display(shown)
	s.setBeside(slices.DeleteFunc(slices.Clone(s.Beside), (*Rollout).ended))
	if now := s.Order(); !slices.Equal(now.Components, o.Components) || !slices.Equal(now.Quarantine, o.Quarantine) || s.check() != nil {
		return nil
	}
	return s
}

// followShown sets the progress of s.Rollout to what an order shows.
func (s *State) followShown(to *order.Rollout) {
	r := s.Rollout
	// A state that a voter has just sent may be ahead of the order. Its robots have already been in a batch.
	if to.Stage > r.Stage || to.Stage == r.Stage && to.Wave > r.Wave {
		r.Stage, r.Wave = to.Stage, to.Wave
	}
	r.Batch, r.StageAt, r.BatchAt = max(r.Batch, to.Batch), s.Clock, s.Clock
	if r.Stage != order.Verify {
		r.Awaited = nil
	}
	r.Open, r.Opened, r.Recalled, r.Comparison = nil, union(r.Opened, to.Opened), nil, nil
	// These robots have probably finished since. Their old records would count as lost.
	r.Records = slices.DeleteFunc(r.Records, func(rec Record) bool {
		return !rec.committed() && rec.Result != member.Failed && !s.isInterrupted(&rec)
	})
	for _, i := range members(r.Opened) {
		if at, found := r.record(i); !found && r.Stage == order.Canary { // it may have switched, so it keeps its place
			r.Records = slices.Insert(r.Records, at, Record{Robot: i, ArmedAt: s.Clock})
		}
	}
	if r.Stage == order.Canary || r.Stage == order.Wave { // robots of later waves may have stood in for offline ones
		r.Cohorts = slices.Clone(r.Cohorts)
		for w := int(r.Wave) + 1; w < len(r.Cohorts); w++ {
			r.Cohorts[r.Wave], r.Cohorts[w] = union(r.Cohorts[r.Wave], intersect(r.Cohorts[w], r.Opened)), minus(r.Cohorts[w], r.Opened)
		}
	}
	switch why := legacy.ParseRolloutReason(to.Reason); to.Status {
	case order.Running:
		r.proceed()
	case order.Held:
		if r.Status != order.Held {
			s.hold(ByOperator, why) // orders do not show Held, and any hold ends with a resume
		}
	case order.Finished:
		r.Status = order.Running
		s.enterStage(order.Done, r.Wave)
	case order.RollingOff, order.Reverted:
		s.startRollback(why)
	default:
		s.end(to.Status, why)
	}
}
