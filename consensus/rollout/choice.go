package rollout

import (
	"fmt"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// ChoiceLevel is the feature level from which on people decide more of a rollout than its
// numbers: a plan may have a Choice, components roll out beside each other, and robots may be
// skipped. Below it voters may be of builds that know nothing of this.
const ChoiceLevel = 3

// A Choice is what a person has decided of one rollout that is otherwise drawn by lot. The zero
// value decides nothing.
type Choice struct {
	// Generation is that of the swarm whose robots are meant: the next one may give their
	// places in the roster to others.
	Generation uint32 `cbor:"0,keyasint" json:"generation"`
	// First are the canaries, Last go after all others, and Only, unless it is empty, are those
	// that take part.
	First member.Set `cbor:"1,keyasint" json:"-"`
	Last  member.Set `cbor:"2,keyasint" json:"-"`
	Only  member.Set `cbor:"3,keyasint" json:"-"`
	// Together switch at one moment, in a batch of their own after all others: they could not
	// talk to each other while some run the old release and some the new.
	Together member.Set `cbor:"4,keyasint" json:"-"`
	// Replaces is an unfinished rollout of the component that ends as this one starts.
	Replaces uint64 `cbor:"5,keyasint" json:"replaces"`
	// InUse has seconds of watching count only while a robot is in use.
	InUse bool `cbor:"6,keyasint" json:"in_use"`
}

// IsZero reports whether c decides nothing; a plan's encoding leaves it out then.
func (c Choice) IsZero() bool {
	return c.Generation == 0 && len(c.First)+len(c.Last)+len(c.Only)+len(c.Together) == 0 && c.Replaces == 0 && !c.InUse
}

// Choose makes c the plan's Choice, and the plan's format the one that it needs.
func (p *Plan) Choose(c Choice) {
	p.Choice = c
	p.Format = p.needs()
}

// needs is the lowest format that can say what p says.
func (p *Plan) needs() uint {
	switch {
	case len(p.Metrics) > 0:
		return WatchedPlanFormat
	case !p.Choice.IsZero():
		return ChosenPlanFormat
	case !p.Transfer.IsZero():
		return LimitedPlanFormat
	}
	return PlanFormat
}

// check says what of c makes no sense.
func (c *Choice) check(bad func(string, ...any)) {
	if c.IsZero() {
		return
	}
	if c.Generation == 0 {
		bad("names robots and no generation of the swarm")
	}
	for _, set := range []member.Set{c.First, c.Last, c.Only, c.Together} {
		if !isNormalized(set) {
			bad("a set of robots has more than %d places, or empty ones at its end", member.MaxMembers)
		}
	}
	if len(intersect(c.First, union(c.Last, c.Together))) > 0 {
		bad("robots that go first also go last, or together with others")
	}
	if len(c.Only) > 0 && !subset(union(c.First, c.Together), c.Only) {
		bad("robots that go first, or together, do not take part")
	}
}

// takes reports whether robot i takes part.
func (c *Choice) takes(i int) bool { return len(c.Only) == 0 || c.Only.Has(i) }

// mayChoose says why the swarm cannot do what a plan decides; nil if it can.
func (s *State) mayChoose(c *Choice, x *Extract) error {
	switch {
	case c.IsZero():
		return nil
	case s.Level < ChoiceLevel:
		return fmt.Errorf("%w: to choose robots, or to replace a rollout, needs feature level %d, the swarm is at %d", ErrImpossible, ChoiceLevel, s.Level)
	case c.Generation != s.Generation:
		return fmt.Errorf("%w: the plan names robots of generation %d, now is %d; make a new plan", ErrStale, c.Generation, s.Generation)
	}
	if gone := minus(c.First, x.Robots); len(gone) > 0 {
		return fmt.Errorf("%w: %s should go first and is not in the roster; make a new plan", ErrImpossible, robots(gone))
	}
	return nil
}

// crowdsVoters reports whether a batch would take a voter away together with others that do not
// have to switch with it, or two voters.
func (r *Rollout) crowdsVoters(batch member.Set, e *order.Electorate) bool {
	n := 0
	for _, v := range e.Voters {
		if batch.Has(int(v.Member)) {
			n++
		}
	}
	return n > 1 || (n == 1 && batch.Count() > 1 && !subset(batch, r.Plan.Choice.Together))
}
