package main

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// draws is how many ways to divide the robots into stages are compared, so that those that are
	// off, or lack what the release needs, come late.
	draws = 100
	// drawTime is how long the canaries are drawn until they are those that a person wants. Of 60
	// robots, three named ones take about a second.
	drawTime = 5 * time.Second
)

// divide chooses which robots go first: the plan's seed draws them by lot, so the operator may
// look for one that suits the day. Waves that would have no robots are left out.
func (p *draftPlan) divide(v *view, all *node.Nodes) error {
	e := v.electorate()
	var err error
	if p.preview, err = rollout.NewPreview(p.plan, p.extract, e); err != nil {
		return err
	}
	p.plan.Waves = wavesWithRobots(p.plan.Waves, p.preview)
	if err := p.wish.first.check(v, p, e); err != nil {
		return err
	}
	if len(p.plan.Choice.First) > 0 || v.status.Order.Level >= rollout.ChoiceLevel && p.wish.first.anybody() {
		p.preview, err = rollout.NewPreview(p.plan, p.extract, e) // the plan says who goes first, and who last
		return err
	}
	off, try := offNow(all, p.plan.Component), *p.plan
	for _, i := range p.lack.All() {
		off = off.With(i)
	}
	var best []int
	for i, until := 0, time.Now().Add(drawTime); i < draws && !ideal(best) && time.Now().Before(until); {
		if _, err := rand.Read(try.Seed[:]); err != nil {
			return fmt.Errorf("choose the seed of the cohorts: %w", err)
		}
		if !p.wish.first.anybody() && !p.wish.first.suits(v.roster, rollout.Canaries(&try, p.extract, e)) {
			continue
		}
		is, err := rollout.NewPreview(&try, p.extract, e)
		if err != nil {
			return err
		}
		if late := lateness(is, off); best == nil || slices.Compare(late, best) < 0 {
			best, p.preview, p.plan.Seed = late, is, try.Seed
		}
		i++
	}
	if best == nil {
		return problem(api.Refused, "name fewer, or a share of all: --canary 5%", "--canary %s: canaries are drawn by lot, and no draw had just these", p.wish.first)
	}
	return nil
}

// lateness is how many robots that are off each stage has, the first stage first: the lower, the
// better.
func lateness(p *rollout.Preview, off member.Set) []int {
	var out []int
	for _, s := range p.Stages {
		if s.Stage == order.Canary || s.Stage == order.Wave {
			n := 0
			for _, i := range s.Robots.All() {
				if off.Has(i) {
					n++
				}
			}
			out = append(out, n)
		}
	}
	return out
}

// ideal reports whether only the last stage has robots that are off; no stages are not known yet.
func ideal(late []int) bool {
	return len(late) > 0 && !slices.ContainsFunc(late[:len(late)-1], func(n int) bool { return n > 0 })
}

// offNow are the robots that cannot take a component now: this machine's node does not hear them, or
// they are pinned.
func offNow(all *node.Nodes, component string) member.Set {
	var out member.Set
	for _, w := range all.Nodes {
		if w.State != "alive" && w.State != "suspect" || w.Labels[member.PinLabel(component)] != "" {
			out = out.With(int(w.Index))
		}
	}
	return out
}

// wavesWithRobots are the shares of the waves that have any robot, so that people count them
// without holes.
func wavesWithRobots(waves []uint16, p *rollout.Preview) []uint16 {
	var out []uint16
	for _, s := range p.Stages {
		if s.Stage == order.Wave {
			out = append(out, waves[s.Wave-1])
		}
	}
	if len(out) == 0 {
		return waves[len(waves)-1:]
	}
	out[len(out)-1] = 1000
	return out
}

// canaries are whom a person wants to go first: all of these robots, or only robots with all labels.
// The zero value is anybody.
type canaries struct {
	names  []string
	labels map[string]string
}

// isShare reports whether text is meant as a percentage, even if it lacks the sign.
func isShare(text string) bool {
	_, err := strconv.ParseFloat(text, 64) // not human.Number: 1,2 names two robots
	return err == nil || strings.ContainsAny(text, "%％") && !strings.Contains(text, "=")
}

// parseCanaries is parseSelector for a flag that also takes a share, which yields the zero value.
func parseCanaries(text string) (canaries, error) {
	if isShare(text) {
		return canaries{}, nil
	}
	return parseSelector(text)
}

// parseSelector parses "r03,r11" or "site=yard,model=mk1". A number is a robot's name.
func parseSelector(text string) (c canaries, err error) {
	if isShare(text) && strings.ContainsAny(text, "%％") {
		return c, &human.Error{Text: text, Why: "is a share", Write: "a label such as site=north, or robots by name: r03,r11"}
	}
	if strings.Contains(text, "=") {
		c.labels, err = human.Labels(text)
		return c, err
	}
	for _, name := range strings.Fields(strings.ReplaceAll(text, ",", " ")) {
		if name = human.Word(name); name != "" && !slices.Contains(c.names, name) {
			c.names = append(c.names, name)
		}
	}
	slices.Sort(c.names)
	return c, nil
}

// matches reports whether c selects by label, and a robot with these labels has all of them.
func (c canaries) matches(labels map[string]string) bool {
	for key, value := range c.labels {
		if labels[key] != value {
			return false
		}
	}
	return len(c.labels) > 0
}

func (c canaries) String() string {
	if len(c.labels) > 0 {
		return human.FormatLabels(c.labels)
	}
	return strings.Join(c.names, ",")
}

// anybody reports whether it does not matter who goes first.
func (c canaries) anybody() bool { return len(c.labels) == 0 && len(c.names) == 0 }

// suits reports whether these canaries are those.
func (c canaries) suits(r *member.Roster, set member.Set) bool {
	names := r.Names(set)
	slices.Sort(names)
	if len(c.labels) == 0 {
		return slices.Equal(names, c.names)
	}
	for _, i := range set.All() {
		if !c.matches(r.At(member.Index(i)).Labels) {
			return false
		}
	}
	return len(names) > 0
}

// check says why the plan can never begin with these robots.
func (c canaries) check(v *view, p *draftPlan, e order.Electorate) error {
	bad := func(next, format string, args ...any) error {
		return problem(api.Usage, next, "--canary %s: "+format, append([]any{c}, args...)...)
	}
	deciding, others := 0, false
	for _, name := range c.names {
		m := v.roster.ByID(member.ID(name))
		switch {
		case m == nil || m.Role != member.Robot || m.Revoked:
			return bad("starling node ls", "no robot is called %s", name)
		case p.release.For(m.Labels) == nil:
			return bad("name another", "the release has no variant for %s", name)
		case e.Has(m.Index):
			deciding++
		}
	}
	for _, m := range v.roster.Robots() {
		others = others || !e.Has(m.Index) && !slices.Contains(c.names, string(m.ID)) && p.release.For(m.Labels) != nil
	}
	if v.status.Order.Level < rollout.ChoiceLevel && (deciding > 1 || deciding == 1 && others) { // the lot never draws them
		return bad("name robots that do not: starling node ls shows who decides", "robots that decide for the swarm go after the others, and one by one")
	}
	if len(c.labels) > 0 && !slices.ContainsFunc(v.roster.Robots(), func(m member.Member) bool { return c.matches(m.Labels) }) {
		return bad("the labels in use: "+labelsInUse(v.roster), "no robot has this label")
	}
	return nil
}

// unlikeCanaries are the robots of a plan that no canary is like: what the canaries show says little
// of them. Robots are alike that have the same model and role.
func (p *draftPlan) unlikeCanaries(r *member.Roster) []string {
	if p.preview.Canaries.Count() == 0 {
		return nil
	}
	kind := func(i int) string {
		m := r.At(member.Index(i))
		return m.Labels["model"] + "\x00" + m.Labels["role"]
	}
	seen := map[string]bool{}
	for _, i := range p.preview.Canaries.All() {
		seen[kind(i)] = true
	}
	var out []string
	for _, s := range p.preview.Stages {
		if s.Stage == order.Wave {
			for _, i := range s.Robots.All() {
				if !seen[kind(i)] {
					out = append(out, string(r.At(member.Index(i)).ID))
				}
			}
		}
	}
	slices.Sort(out)
	return out
}
