package rollout

import (
	"fmt"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// ChoiceLevel is the feature level that enables a plan's Choice, concurrent rollouts, and skipping
// robots. Below it, voters may run builds without these features.
const ChoiceLevel = 3

// A Choice holds the operator's manual selections for a rollout, whose cohorts are otherwise
// random. The zero value selects nothing.
type Choice struct {
	// Generation is the swarm generation that the sets refer to. A later generation may assign the
	// same roster indexes to other robots.
	Generation uint32 `cbor:"0,keyasint" json:"generation"`
	// First are the canaries. Last are updated after all other robots. If Only is not empty, the
	// rollout is limited to those robots.
	First member.Set `cbor:"1,keyasint" json:"-"`
	Last  member.Set `cbor:"2,keyasint" json:"-"`
	Only  member.Set `cbor:"3,keyasint" json:"-"`
	// Together are robots that switch simultaneously, in a final batch of their own. It is for
	// robots that cannot communicate across different releases.
	Together member.Set `cbor:"4,keyasint" json:"-"`
	// Replaces is the ID of an unfinished rollout of the component that this rollout ends.
	Replaces uint64 `cbor:"5,keyasint" json:"replaces"`
	// InUse makes soak time count only while a robot is in use.
	InUse bool `cbor:"6,keyasint" json:"in_use"`
	// Fixed are robots that never take the place of an offline robot in an earlier stage, because
	// they cannot test the release. It requires IntermittentPlanFormat.
	Fixed member.Set `cbor:"7,keyasint,omitempty" json:"-"`
	// Substitutes, if not empty, are the only robots that may take the place of an offline canary.
	// Otherwise any robot may, unless First names the canaries. It requires IntermittentPlanFormat.
	Substitutes member.Set `cbor:"8,keyasint,omitempty" json:"-"`
}

// IsZero reports whether c selects nothing. A zero Choice is omitted from the plan's encoding.
func (c Choice) IsZero() bool {
	return c.Generation == 0 && len(c.First)+len(c.Last)+len(c.Only)+len(c.Together)+len(c.Fixed)+len(c.Substitutes) == 0 && c.Replaces == 0 && !c.InUse
}

// Choose sets the plan's Choice and updates its Format to match.
func (p *Plan) Choose(c Choice) {
	p.Choice = c
	p.Format = p.minFormat()
}

// minFormat returns the lowest format that can represent p.
func (p *Plan) minFormat() uint {
	switch {
	case p.OnSilence != 0 || len(p.Choice.Fixed)+len(p.Choice.Substitutes) > 0:
		return IntermittentPlanFormat
	case !p.Window.IsZero():
		return WindowPlanFormat
	case len(p.Metrics) > 0:
		return WatchedPlanFormat
	case !p.Choice.IsZero():
		return ChosenPlanFormat
	case !p.Transfer.IsZero():
		return LimitedPlanFormat
	}
	return PlanFormat
}

// check reports each inconsistency in c by calling the function bad.
func (c *Choice) check(bad func(string, ...any)) {
	if c.IsZero() {
		return
	}
	if c.Generation == 0 {
		bad("robots are selected, but the swarm's generation is missing")
	}
	for _, set := range []member.Set{c.First, c.Last, c.Only, c.Together, c.Fixed, c.Substitutes} {
		if !isNormalized(set) {
			bad("a set of robots has more than %d entries, or trailing zero bytes", member.MaxMembers)
		}
	}
	if len(intersect(c.First, union(c.Last, c.Together))) > 0 {
		bad("a robot that is selected to update first is also selected to update last or together with others")
	}
	if len(c.Only) > 0 && !subset(union(c.First, c.Together), c.Only) {
		bad("a robot that is selected to update first or together with others is excluded from the rollout")
	}
}

// includes reports whether robot i takes part in the rollout.
func (c *Choice) includes(i int) bool { return len(c.Only) == 0 || c.Only.Has(i) }

// mayChoose returns an error if the swarm cannot carry out c.
func (s *State) mayChoose(c *Choice, x *Extract) error {
	switch {
	case c.IsZero():
		return nil
	case s.Level < ChoiceLevel:
		return fmt.Errorf("%w: selecting robots or replacing a rollout requires feature level %d, but the swarm is at level %d", ErrImpossible, ChoiceLevel, s.Level)
	case c.Generation != s.Generation:
		return fmt.Errorf("%w: the plan selects robots of generation %d, but the swarm is at generation %d; create a new plan", ErrStale, c.Generation, s.Generation)
	}
	if gone := minus(c.First, x.Robots); len(gone) > 0 {
		return fmt.Errorf("%w: some robots are selected to update first, but are not in the member list: %s; create a new plan", ErrImpossible, robots(gone))
	}
	return nil
}

// violatesVoterRule reports whether batch breaks the rule that a voter switches alone. A batch must
// never contain two voters. It may contain one voter and other robots only if the plan requires all
// of them to switch together.
func (r *Rollout) violatesVoterRule(batch member.Set, e *order.Electorate) bool {
	n := 0
	for _, v := range e.Voters {
		if batch.Has(int(v.Member)) {
			n++
		}
	}
	return n > 1 || (n == 1 && batch.Count() > 1 && !subset(batch, r.Plan.Choice.Together))
}
