package operator

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// maxSeeds is the maximum number of seeds with acceptable canaries that searchSeed compares.
	maxSeeds = 100
	// maxSearch bounds the search for a seed that draws the user's canaries. Finding three named
	// robots among 60 takes about a second.
	maxSearch = 5 * time.Second
)

// Divide removes the plan's empty waves and returns its stages. Robots are assigned to stages by
// the plan's random seed. If the plan cannot express the selection directly, as with canaries
// chosen by label, Divide searches for a seed that satisfies it.
func (p *Planner) Divide(plan *rollout.Plan, x rollout.Extract) (*rollout.Preview, error) {
	preview, err := p.divide(plan, x)
	if err != nil {
		return nil, err
	}
	return p.coverGroups(plan, x, preview)
}

func (p *Planner) divide(plan *rollout.Plan, x rollout.Extract) (*rollout.Preview, error) {
	voters := p.Swarm.Voters()
	preview, err := rollout.NewPreview(plan, x, voters)
	if err != nil {
		return nil, err
	}
	plan.Waves = nonEmptyWaves(plan.Waves, preview)
	if err := p.checkCanaries(voters); err != nil {
		return nil, err
	}
	switch {
	case len(plan.Choice.First) > 0:
	case !p.namesRobots() || !p.Selection.Canaries.IsZero():
		return p.searchSeed(plan, x, voters)
	default:
		if err := p.seedForSettings(plan, x); err != nil {
			return nil, err
		}
	}
	return rollout.NewPreview(plan, x, voters)
}

// searchSeed tries random seeds for the plan's assignment of robots to stages, and sets the best
// one. The seed must select the canaries that the user chose. Among such seeds, it prefers the one
// that puts unavailable robots in the latest stages.
func (p *Planner) searchSeed(plan *rollout.Plan, x rollout.Extract, voters order.Electorate) (best *rollout.Preview, err error) {
	canaries, unavailable, candidate := p.Selection.Canaries, p.unavailable(plan.Component), *plan
	selected, err := p.Swarm.Select("--canary", canaries)
	if err != nil {
		return nil, err
	}
	partners := plan.Choice.WholeRobots(selected).Minus(selected) // they follow the other computers of their robots
	var bestCounts []int
	for seeds, deadline := 0, time.Now().Add(maxSearch); seeds < maxSeeds && time.Now().Before(deadline); {
		if _, err := io.ReadFull(cmp.Or(p.Random, rand.Reader), candidate.Seed[:]); err != nil {
			return nil, fmt.Errorf("generate the plan's random seed: %w", err)
		}
		if !canaries.IsZero() && !canaries.accepts(p.Swarm.Roster, rollout.Canaries(&candidate, x, voters).Minus(partners)) {
			continue
		}
		preview, err := rollout.NewPreview(&candidate, x, voters)
		if err != nil {
			return nil, err
		}
		if counts := countPerStage(preview, unavailable); best == nil || slices.Compare(counts, bestCounts) < 0 {
			best, bestCounts, plan.Seed = preview, counts, candidate.Seed
		}
		if seeds++; onlyInLastStage(bestCounts) {
			break
		}
	}
	if best == nil {
		return nil, problem(api.Refused, "name fewer canaries, or use a percentage: --canary 5%",
			"--canary %s: canaries are selected at random, and no random selection matched these robots", canaries)
	}
	return best, nil
}

// countPerStage returns the number of robots from set in the canary stage and in each wave.
func countPerStage(p *rollout.Preview, set member.Set) (counts []int) {
	for _, s := range p.Stages {
		if s.Stage == order.Canary || s.Stage == order.Wave {
			counts = append(counts, s.Robots.Count()-s.Robots.Minus(set).Count())
		}
	}
	return counts
}

func onlyInLastStage(counts []int) bool {
	return len(counts) > 0 && !slices.ContainsFunc(counts[:len(counts)-1], func(n int) bool { return n > 0 })
}

// nonEmptyWaves returns the shares of the waves that have robots, so that waves are numbered
// without gaps.
func nonEmptyWaves(waves []uint16, p *rollout.Preview) (kept []uint16) {
	for _, s := range p.Stages {
		if s.Stage == order.Wave {
			kept = append(kept, waves[s.Wave-1])
		}
	}
	if len(kept) == 0 {
		return waves[len(waves)-1:]
	}
	kept[len(kept)-1] = 1000
	return kept
}

// accepts reports whether the randomly drawn canaries satisfy s. If s names robots, the canaries
// must be exactly those robots. If s has labels, every canary must have those labels.
func (s Selector) accepts(r *member.Roster, drawn member.Set) bool {
	if len(s.Labels) == 0 {
		return slices.Equal(slices.Sorted(slices.Values(r.Names(drawn))), slices.Sorted(slices.Values(s.Names)))
	}
	return drawn.Count() > 0 && !slices.ContainsFunc(drawn.All(), func(i int) bool { return !s.matches(r.At(member.Index(i)).Labels) })
}

// checkCanaries returns an error if the plan can never start with the user's canaries.
func (p *Planner) checkCanaries(voters order.Electorate) error {
	canaries := p.Selection.Canaries
	selected, err := p.Swarm.Select("--canary", canaries)
	if err != nil || len(canaries.Names) == 0 {
		return err
	}
	votingCanaries, hasOthers := 0, false
	for _, m := range p.Swarm.Roster.Robots() {
		switch isCanary, hasVariant := selected.Has(int(m.Index)), p.Release.For(m.Labels) != nil; {
		case isCanary && !hasVariant:
			return problem(api.Usage, "choose another canary", "--canary %s: the release has no variant for %s", canaries, m.ID)
		case isCanary && voters.Has(m.Index):
			votingCanaries++
		case !isCanary && hasVariant && !voters.Has(m.Index):
			hasOthers = true
		}
	}
	if !p.namesRobots() && (votingCanaries > 1 || votingCanaries == 1 && hasOthers) { // no seed can produce this selection
		return problem(api.Usage, "choose canaries that are not voters; to see the voters, run: starling node ls",
			"--canary %s: at this feature level, voters update one at a time, after the other robots", canaries)
	}
	return nil
}

// keepCanaries makes the given robots the plan's canaries, and reports whether it succeeded. If the
// plan cannot name robots, it searches for a random seed that selects these robots as canaries.
func (p *Planner) keepCanaries(plan *rollout.Plan, x rollout.Extract, first member.Set) bool {
	if p.namesRobots() {
		c := plan.Choice
		if len(c.First)+len(c.Substitutes) == 0 && p.handlesOffline() { // drawn canaries stay replaceable
			c.Substitutes = x.Robots
		}
		c.Generation, c.First, c.Last = p.Swarm.Status.Order.Generation, first, c.Last.Minus(first).Trim()
		plan.Choose(c)
		return true
	}
	if slices.Equal(first, rollout.Canaries(plan, x, p.Swarm.Voters())) {
		return true
	}
	p.Selection.Canaries.Names = p.Swarm.Roster.Names(first)
	_, err := p.searchSeed(plan, x, p.Swarm.Voters())
	return err == nil
}
