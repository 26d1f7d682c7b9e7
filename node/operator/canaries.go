package operator

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"io"
	mrand "math/rand/v2"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// A robot tests new settings only if its values change and a program runs with them. The functions in
// this file steer the canaries towards such robots.

// focus adapts a plan to a release that only some robots can test. The other robots install it too, but
// show nothing about its health. They go last, and the waves are shares of the affected robots.
func (p *Planner) focus(plan *rollout.Plan) error {
	all, unaffected := p.Swarm.Roster.Robots(), p.unaffected()
	affected := slices.DeleteFunc(slices.Clone(all), func(m member.Member) bool { return unaffected.Has(int(m.Index)) })
	if len(affected) == 0 || len(affected) == len(all) && p.idle(plan.Component).Count() == 0 {
		return nil
	}
	var waves []uint16
	for _, share := range plan.Waves {
		if share < 1000 {
			share = uint16((int(share)*len(affected) + len(all) - 1) / len(all))
		}
		waves = append(waves, share)
	}
	plan.Waves = slices.Compact(waves)
	if p.Selection.Canaries.IsZero() && plan.CanaryMin == 0 && plan.CanaryPermille == 0 {
		return nil
	}
	count := max(int(plan.CanaryMin), (len(affected)*int(plan.CanaryPermille)+999)/1000)
	names, err := p.chooseCanaries(plan.Component, affected, count)
	if len(names) > 0 {
		p.Selection.Canaries, plan.CanaryMin, plan.CanaryPermille = Selector{Names: slices.Sorted(slices.Values(names))}, uint16(len(names)), 0
	}
	return err
}

// chooseCanaries returns the user's canaries, or else up to count of the affected robots. If none of those
// can test the release, it adds a robot that can. It returns nil if the user's selection needs no change.
func (p *Planner) chooseCanaries(component string, affected []member.Member, count int) ([]string, error) {
	chosen, err := p.Swarm.Select("--canary", p.Selection.Canaries)
	if err != nil {
		return nil, err
	}
	uninformative := p.uninformative(component)
	testers := slices.DeleteFunc(slices.Clone(affected), func(m member.Member) bool { return uninformative.Has(int(m.Index)) })
	names := p.Selection.Canaries.Names
	switch {
	case p.Selection.Canaries.IsZero():
		names, err = p.drawCanaries(component, affected, count)
	case chosen.Minus(uninformative).Count() > 0 || !p.namesRobots():
		return nil, nil
	case len(p.Selection.Canaries.Labels) > 0:
		names, err = p.drawCanaries(component, slices.DeleteFunc(slices.Clone(p.Swarm.Roster.Robots()), func(m member.Member) bool { return !chosen.Has(int(m.Index)) }), count)
	}
	if err != nil || slices.ContainsFunc(testers, func(m member.Member) bool { return slices.Contains(names, string(m.ID)) }) {
		return names, err
	}
	added, err := p.drawCanaries(component, testers, 1)
	return slices.Concat(names, added), err
}

// drawCanaries selects up to count robots at random. It takes only available robots that run a program and
// are not voters, or one other robot if there are none.
func (p *Planner) drawCanaries(component string, robots []member.Member, count int) (names []string, err error) {
	var seed [32]byte
	if _, err := io.ReadFull(cmp.Or(p.Random, rand.Reader), seed[:]); err != nil {
		return nil, fmt.Errorf("select the canaries: %w", err)
	}
	only, err := p.Swarm.Select("--only", p.Selection.Only)
	if err != nil {
		return nil, err
	}
	together, err := p.Swarm.Select("--together", p.Selection.Together)
	if err != nil {
		return nil, err
	}
	robots = slices.DeleteFunc(robots, func(m member.Member) bool {
		return len(only) > 0 && !only.Has(int(m.Index)) || together.Has(int(m.Index)) || m.Labels["role"] == "hil"
	})
	mrand.New(mrand.NewChaCha8(seed)).Shuffle(len(robots), func(i, j int) { robots[i], robots[j] = robots[j], robots[i] })
	unavailable, idle, voters := p.unavailable(component), p.idle(component), p.Swarm.Voters()
	drawback := func(m member.Member) (n int) {
		if unavailable.Has(int(m.Index)) {
			n += 4
		}
		if idle.Has(int(m.Index)) {
			n += 2
		}
		if voters.Has(m.Index) {
			n++
		}
		return n
	}
	slices.SortStableFunc(robots, func(a, b member.Member) int { return cmp.Compare(drawback(a), drawback(b)) })
	for i, m := range robots {
		if i == 0 || i < count && drawback(m) == 0 {
			names = append(names, string(m.ID))
		}
	}
	return names, nil
}

// uninformative returns the robots that show nothing about the health of the release.
func (p *Planner) uninformative(component string) member.Set {
	return p.unaffected().Union(p.idle(component))
}

// unaffected returns the robots that the release does not change.
func (p *Planner) unaffected() (set member.Set) {
	for _, m := range p.Swarm.Roster.Robots() {
		if s := &p.Selection; s.Settings.IsZero() && s.Affected.Count() > 0 && !s.Affected.Has(int(m.Index)) {
			set = set.With(int(m.Index))
		}
	}
	return set
}

// idle returns the robots without a running program, for a rollout of settings. It is empty if that is true
// of all affected robots, because no canary is then better than another.
func (p *Planner) idle(component string) (set member.Set) {
	if component != fleetconfig.Component || !p.namesRobots() {
		return nil
	}
	unaffected, found := p.unaffected(), false
	for i := range p.Nodes {
		switch n := &p.Nodes[i]; {
		case n.RoleValue() != member.Robot || n.Revoked:
		case !runsProgram(n):
			set = set.With(int(n.Index))
		case !unaffected.Has(int(n.Index)):
			found = true
		}
	}
	if !found {
		return nil
	}
	return set
}

// runsProgram reports whether a robot's last reports show a program that new settings could break.
func runsProgram(n *node.NodeView) bool {
	return slices.ContainsFunc(n.Reports, func(r node.ReportView) bool {
		return r.Component != fleetconfig.Component && r.Component != manifest.AgentComponent && r.Running != nil &&
			r.Program != member.ProgramNone && !r.Program.NotRunning() && !r.Program.Failing()
	})
}

// seedForSettings tries to give a plan that carries settings a canary whose values change. It keeps the
// seed if that fails.
func (p *Planner) seedForSettings(plan *rollout.Plan, x rollout.Extract) error {
	wanted := p.Selection.Affected.Minus(p.unavailable(plan.Component))
	if p.Selection.Settings.IsZero() || wanted.Count() == 0 {
		return nil
	}
	candidate, voters := *plan, p.Swarm.Voters()
	for range maxSeeds {
		if wanted.Minus(rollout.Canaries(&candidate, x, voters)).Count() < wanted.Count() {
			plan.Seed = candidate.Seed
			break
		}
		if _, err := io.ReadFull(cmp.Or(p.Random, rand.Reader), candidate.Seed[:]); err != nil {
			return fmt.Errorf("generate the plan's random seed: %w", err)
		}
	}
	return nil
}

// canaryWarning returns a warning about canaries that may not test the settings, or "".
func (p *Draft) canaryWarning(roster *member.Roster) string {
	names := func(set member.Set) string { return human.JoinFirst(roster.Names(set), 8, " ") }
	canaries, affected := p.Preview.Canaries, p.selection.Affected
	testers := canaries.Minus(p.uninformative)
	switch {
	case !p.selection.Settings.IsZero() && canaries.Count() > 0 && affected.Count() > 0 && affected.Minus(canaries).Count() == affected.Count():
		return fmt.Sprintf("the settings change no value on a canary; consider adding one of these robots to --canary: %s", names(affected))
	case testers.Count() > 0 && testers.Count() < canaries.Count():
		return fmt.Sprintf("no running program gets other values on %s, so the canary stage relies on %s", names(canaries.Minus(testers)), names(testers))
	}
	return ""
}

// omitIdleTrials corrects the times in the preview of a rollout of settings. A robot whose values stay the same
// has nothing to try, so a batch of such robots takes no time.
func (p *Draft) omitIdleTrials() {
	affected := p.selection.Affected
	if p.Plan.Component != fleetconfig.Component || affected.Count() == 0 {
		return
	}
	var saved time.Duration
	for i := range p.Preview.Stages {
		s := &p.Preview.Stages[i]
		s.Opens -= saved
		if s.Batches > 0 {
			tried := s.Robots.Count() - s.Robots.Minus(affected).Count()
			saved += time.Duration(s.Batches-(tried+s.Largest-1)/s.Largest) * time.Duration(p.Plan.MinHealthySeconds) * time.Second
		}
		s.Ends -= saved
	}
	p.Preview.Earliest -= saved
}
