package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// needsLevel is the feature level from which all machines read releases with needs.
const needsLevel = rollout.ChoiceLevel

// DescribeNeed formats a dependency, such as "models 2.1". It shows the counter instead of the
// version if t is nil or does not list the release.
func DescribeNeed(t *trust.Set, n manifest.Need) string {
	if version := needVersion(t, n); version != "" {
		return n.Component + " " + version
	}
	return fmt.Sprintf("%s with counter %d", n.Component, n.Counter)
}

func needVersion(t *trust.Set, n manifest.Need) string {
	if t != nil {
		for _, l := range t.Releases() {
			if l.Component == n.Component && l.Ref.Counter == n.Counter {
				return l.Ref.Version
			}
		}
	}
	return ""
}

// CheckNeeds returns an error if some members may be too old to read a release with this number of
// dependencies. Before the bootstrap, the feature level is the lowest among the members.
func (v *Operator) CheckNeeds(ctx context.Context, needs int) error {
	if needs == 0 {
		return nil
	}
	s, level := v.Status, uint(needsLevel)
	if s.Order != nil {
		level = s.Order.Level
	} else {
		all, err := v.Client.Nodes(ctx)
		if err != nil {
			return err
		}
		for _, w := range all.Nodes {
			if w.Level > 0 {
				level = min(level, w.Level)
			}
		}
	}
	if level >= needsLevel {
		return nil
	}
	return problem(api.Refused, "update all machines, and starling status says for whom the level waits; until then ship without --needs, the needed component first",
		"a release with --needs takes feature level %d, swarm %s is at %d: some of its machines may run an older starling", needsLevel, s.Swarm, level)
}

// A shortage is one need of a release, with the robots of its plan that lack it now. The first need is
// the release's own component, at any counter.
type shortage struct {
	need    manifest.Need
	old     []string // run something older, as the swarm does
	behind  []string // run something older, and will follow the swarm by themselves
	without []string // have no such component
	agent   bool     // the release is one of Starling itself
	line    string   // what robot.yaml needs to say of the component, if that is more than its name
}

// shortages are the needs that robots lack, and all these robots. stuck are those of them that
// nothing but another rollout, or a person, can help.
func shortages(v *Operator, rel *manifest.Release, all *node.Nodes) (out []shortage, lack, stuck member.Set) {
	for _, n := range append([]manifest.Need{{Component: rel.Component}}, rel.Needs...) {
		s := shortage{need: n, agent: isAgent(rel)}
		if slices.ContainsFunc(rel.Variants, func(v manifest.Variant) bool { return v.Driver == "data" }) {
			s.line = ": " + n.Component + ": {driver: data}"
		}
		r := v.Swarm().OpenRollout(n.Component)
		on := v.Swarm().Active(n.Component).Counter >= n.Counter || r != nil && r.Release.Counter >= n.Counter // the swarm runs it, or will
		for i := range all.Nodes {
			w := &all.Nodes[i]
			if w.Role != member.Robot.String() || w.Revoked || rel.For(w.Labels) == nil {
				continue
			}
			at := slices.IndexFunc(w.Reports, func(r node.ReportView) bool { return r.Component == n.Component })
			var list *[]string
			switch {
			case len(w.Reports) == 0 && on: // not heard: it runs what others do, or will
				continue
			case len(w.Reports) > 0 && at < 0:
				list = &s.without
			case n.Component == rel.Component, at >= 0 && w.Reports[at].Running != nil && w.Reports[at].Running.Counter >= n.Counter:
				continue
			case on:
				list = &s.behind
			default:
				list = &s.old
			}
			*list = append(*list, string(w.ID))
			if lack = lack.With(int(w.Index)); list != &s.behind {
				stuck = stuck.With(int(w.Index))
			}
		}
		if len(s.old)+len(s.behind)+len(s.without) > 0 {
			out = append(out, s)
		}
	}
	return out, lack, stuck
}

// among are the shortages that concern these robots, and no others.
func among(lacks []shortage, robots []string) (out []shortage) {
	other := func(id string) bool { return !slices.Contains(robots, id) }
	for _, s := range lacks {
		s.old, s.behind, s.without = slices.DeleteFunc(s.old, other), slices.DeleteFunc(s.behind, other), slices.DeleteFunc(s.without, other)
		if len(s.old)+len(s.behind)+len(s.without) > 0 {
			out = append(out, s)
		}
	}
	return out
}

// warnings name the robots that will not switch, and what to do before.
func (s *shortage) warnings(v *Operator, rel *manifest.Release) (out []string) {
	what, who := DescribeNeed(v.Trust, s.need), func(list []string) string { return strings.Join(human.Shorten(list, 8), " ") }
	if s.need.Component == rel.Component {
		return []string{fmt.Sprintf("no component %s on %s: their batches wait for them in vain; leave them out (--only, or variants), or %s", rel.Component, who(s.without), s.first(v))}
	}
	if len(s.old) > 0 {
		out = append(out, fmt.Sprintf("%s %s needs %s, and will wait on %s; %s", rel.Component, rel.Version, what, who(s.old), s.first(v)))
	}
	if len(s.behind) > 0 {
		out = append(out, fmt.Sprintf("%s %s needs %s, and will wait on %s until they have caught up with the swarm", rel.Component, rel.Version, what, who(s.behind)))
	}
	if len(s.without) > 0 {
		out = append(out, fmt.Sprintf("%s %s needs %s, and can never run on %s: no %s there", rel.Component, rel.Version, what, who(s.without), s.need.Component))
	}
	return out
}

// first says how to bring what is needed.
func (s *shortage) first(v *Operator) string {
	if s.need.Counter == 0 && s.agent {
		return "install the package there once, and have systemd run it: sudo starling join FILE --service"
	}
	if s.need.Counter == 0 {
		return "add it to components in their robot.yaml" + s.line
	}
	if version := needVersion(v.Trust, s.need); version != "" {
		return fmt.Sprintf("roll out %s first: starling rollout start %s/%s", s.need.Component, s.need.Component, version)
	}
	return fmt.Sprintf("ship %s first: starling ship PATH --component %s --version V", s.need.Component, s.need.Component)
}

// needsHere refuses a plan for robots that another rollout still brings what they need. Its stages would
// pass without them, and nobody would watch them when they follow.
func needsHere(v *Operator, p *Draft) error {
	for _, s := range p.lacks {
		r := v.Swarm().OpenRollout(s.need.Component)
		if r == nil || len(s.behind) == 0 || v.Swarm().Active(s.need.Component).Counter >= s.need.Counter {
			continue
		}
		return problem(api.Refused, fmt.Sprintf("starling rollout wait %d, and then this again; or begin with robots that have it: --only", r.ID),
			"%s %s needs %s, which rollout %d still brings to %s", p.Release.Component, p.Release.Version, DescribeNeed(v.Trust, s.need), r.ID, strings.Join(human.Shorten(s.behind, 8), " "))
	}
	return nil
}

// needsFit refuses a plan of which no robot could switch: nothing is under way that brings what they
// need.
func needsFit(v *Operator, p *Draft) error {
	robots := 0
	for _, s := range p.Preview.Stages {
		for _, i := range s.Robots.All() {
			if !p.stuck.Has(i) {
				return nil
			}
			robots++
		}
	}
	if robots == 0 || len(p.lacks) == 0 {
		return nil
	}
	var why []string
	for _, s := range p.lacks {
		who := strings.Join(human.Shorten(slices.Sorted(slices.Values(slices.Concat(s.old, s.behind, s.without))), 8), " ")
		if s.need.Component == p.Release.Component {
			why = append(why, fmt.Sprintf("there is no component %s on %s", s.need.Component, who))
			continue
		}
		why = append(why, fmt.Sprintf("it needs %s, which %s lack", DescribeNeed(v.Trust, s.need), who))
	}
	return problem(api.Refused, p.lacks[0].first(v), "no robot could switch to %s %s now: %s", p.Release.Component, p.Release.Version, strings.Join(why, ", and "))
}
