package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// wishes are what a person decides of the robots of a plan, as it was typed.
type wishes struct {
	requires       *requirements // of their drivers
	first          canaries      // of --canary, if that is no share
	only, together string
	replace, inUse bool
	emptyOnly      bool // --only was given without a value, as by an unset shell variable
}

func (w *wishes) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&w.only, "only", "", "no other robots take part: those with a label (site=north), or by name (r03,r11); the others keep theirs until a later rollout includes them")
	f.StringVar(&w.together, "together", "", "robots that switch at one moment, after all others, when every one of them is ready: site=hall-1, or by name")
	f.BoolVar(&w.replace, "replace", false, "the open rollout of the component ends here, and its canaries get this release first")
	f.BoolVar(&w.inUse, "watch-in-use", false, "hours of watching count only while a robot works: its update lock is closed, or, without a lock, its program does not say that it charges")
}

// agree refuses robots that are to go first, or together, and do not take part, or both.
func (w *wishes) agree(c *rollout.Choice, r *member.Roster) error {
	for _, o := range []struct {
		flag string
		set  member.Set
	}{{"--canary", c.First}, {"--together", c.Together}} {
		if out := o.set.Minus(c.Only); len(c.Only) > 0 && out.Count() > 0 {
			return problem(api.Usage, "leave them out of "+o.flag+", or take them into --only", "%s names %s, and by --only %s they do not take part", o.flag, strings.Join(short(r.Names(out), 8), " "), w.only)
		}
	}
	if both := c.First.Minus(c.First.Minus(c.Together)); both.Count() > 0 {
		return problem(api.Usage, "name other canaries", "%s cannot go first (--canary) and together with the last (--together %s)", strings.Join(short(r.Names(both), 8), " "), w.together)
	}
	return nil
}

// robotsCalled are the robots that a flag names.
func robotsCalled(flag, text string, r *member.Roster) (out member.Set, err error) {
	who, err := parseSelector(text)
	if err != nil {
		return nil, usageError(flag + " " + err.Error())
	}
	if who.anybody() {
		return nil, usageError(fmt.Sprintf("%s %q: want a label such as site=north, or robots by name: r03,r11", flag, text))
	}
	for _, name := range who.names {
		m := r.ByID(member.ID(name))
		if m == nil || m.Role != member.Robot || m.Revoked {
			return nil, problem(api.Usage, "starling node ls", "%s %s: no robot is called %s", flag, text, name)
		}
		out = out.With(int(m.Index))
	}
	for _, m := range r.Robots() {
		if who.matches(m.Labels) {
			out = out.With(int(m.Index))
		}
	}
	if out.Count() == 0 {
		return nil, problem(api.Usage, "the labels in use: "+labelsInUse(r), "%s %s: no robot has this label", flag, text)
	}
	return out, nil
}

// toChoiceLevel is how a swarm comes to the feature level that such wishes need.
const toChoiceLevel = "starling swarm upgrade; it names the machines that need a newer starling first"

// readBy refuses wishes that some machines of the swarm may not be able to read.
func (w *wishes) readBy(s *node.Status) error {
	if s.Order == nil || s.Order.Level >= rollout.ChoiceLevel || w.only == "" && w.together == "" && !w.inUse {
		return nil
	}
	return problem(api.Refused, toChoiceLevel, "--only, --together and --watch-in-use need feature level %d, and the swarm is at %d", rollout.ChoiceLevel, s.Order.Level)
}

// choose puts into the plan what a person decides, and who is off now: they come last.
func (p *draftPlan) choose(ctx context.Context, v *view, all *node.Nodes) error {
	var c rollout.Choice
	var err error
	w := &p.wish
	if w.only != "" {
		if c.Only, err = robotsCalled("--only", w.only, v.roster); err != nil {
			return err
		}
	}
	if w.together != "" {
		if c.Together, err = robotsCalled("--together", w.together, v.roster); err != nil {
			return err
		}
		c.Together = c.Together.Minus(pinnedRobots(v.roster, p.plan.Component)).Trim() // the others would wait for them
	}
	c.InUse = w.inUse
	if err := cmp.Or(w.readBy(v.status), metricsReadBy(len(p.plan.Metrics) > 0, v.status)); err != nil {
		return err
	}
	if w.replace {
		if err := v.goesOut(p.plan.Component, p.plan.Release.Digest); err != nil {
			return err
		}
	}
	if v.status.Order.Level < rollout.ChoiceLevel {
		return nil // whom else a person wants is looked for by lot: see divide
	}
	if w.replace {
		if err := p.replace(ctx, v, all, &c); err != nil {
			return err
		}
	}
	for _, name := range w.first.names {
		if m := v.roster.ByID(member.ID(name)); m != nil { // who is no robot is named later
			c.First = c.First.With(int(m.Index))
		}
	}
	if err := w.agree(&c, v.roster); err != nil {
		return err
	}
	c.Last = offNow(all, p.plan.Component)
	for _, i := range p.lack.All() { // what the release needs, or room for it
		c.Last = c.Last.With(i)
	}
	c.Last = c.Last.Minus(c.First).Trim()
	if c.IsZero() {
		return nil
	}
	c.Generation = v.status.Order.Generation
	p.plan.Choose(c)
	return nil
}

// replace has the plan end the open rollout of its component. Robots that have the release which is
// replaced go first, as many as there are to be canaries.
func (p *draftPlan) replace(ctx context.Context, v *view, all *node.Nodes, c *rollout.Choice) (err error) {
	r := v.openOf(p.plan.Component)
	if r == nil {
		return problem(api.Refused, "the same without --replace", "no rollout of %s is open, so there is none to replace", p.plan.Component)
	}
	if p.plan.From, err = v.from(ctx, r); err != nil {
		return err
	}
	c.Replaces = r.ID
	if !p.wish.first.anybody() || p.plan.CanaryPermille == 0 && p.plan.CanaryMin == 0 {
		return nil
	}
	takesPart := func(n *node.NodeView) bool {
		return n.Role == member.Robot.String() && !n.Revoked && p.release.For(n.Labels) != nil && (len(c.Only) == 0 || c.Only.Has(int(n.Index)))
	}
	want := max(int(p.plan.CanaryMin), len(r.Opened)*int(p.plan.CanaryPermille)/1000, 1)
	vote := !slices.ContainsFunc(all.Nodes, func(n node.NodeView) bool { return takesPart(&n) && !n.Voter })
	if vote { // nobody else is there, and they go one by one
		want = 1
	}
	for i := range all.Nodes {
		n := &all.Nodes[i]
		if c.First.Count() < want && n.State == "alive" && n.Voter == vote && hasRelease(n, r.Component, r.Release.Digest) && takesPart(n) && !c.Together.Has(int(n.Index)) {
			c.First = c.First.With(int(n.Index))
		}
	}
	return nil
}

// openOf is the rollout of a component that is under way, or nil.
func (v *view) openOf(component string) *node.RolloutView {
	for _, r := range v.status.Open() {
		if r.Component == component {
			return r
		}
	}
	return nil
}

// from is what a plan that replaces a rollout starts from: once all robots have had their turn, and
// are well, that is the release which is replaced.
func (v *view) from(ctx context.Context, r *node.RolloutView) (manifest.Ref, error) {
	if r.Stage != "soak" || r.Status != "running" {
		return v.active(r.Component), nil
	}
	p, err := v.planOf(ctx, r)
	if err != nil {
		return manifest.Ref{}, fmt.Errorf("replace it: %w", err)
	}
	if len(p.Choice.Only) > 0 { // it changes nothing that is active
		return v.active(r.Component), nil
	}
	return ref(&r.Release), nil
}

// goesOut refuses a release that an open rollout brings already, which would replace itself.
func (v *view) goesOut(component string, d manifest.Digest) error {
	if r := v.openOf(component); r != nil && r.Release.Digest == d {
		return problem(api.Refused, fmt.Sprintf("starling rollout watch %d", r.ID), "rollout %d brings %s %s already", r.ID, component, &r.Release)
	}
	return nil
}

// mayStart is an error while another rollout stands in the way of one of a component.
func (v *view) mayStart(component string, replace bool) error {
	for _, r := range v.status.Open() {
		switch level := v.status.Order.Level; {
		case level < rollout.ChoiceLevel && replace && r.Component == component && r.Status != "reverting": // see endOpen
		case level < rollout.ChoiceLevel:
			return problem(api.Refused, fmt.Sprintf("wait for it: starling rollout wait %d; or take it back: starling rollback", r.ID),
				"%srollout %d of %s %s is %s, and at feature level %d there is one at a time", v.whoWasFirst(r.ID), r.ID, r.Component, &r.Release, r.Status, level)
		case r.Component == component && (!replace || r.Status == "reverting"):
			return problem(api.Refused, fmt.Sprintf("wait for it: starling rollout wait %d; or end it with the new one: --replace; or take it back: starling rollback %d", r.ID, r.ID),
				"%srollout %d of %s %s is %s, and a component has one at a time", v.whoWasFirst(r.ID), r.ID, r.Component, &r.Release, r.Status)
		}
	}
	return nil
}

// takesBack is the open rollout that has to be taken back before the plan's can start, for the swarm
// cannot replace it; nil is none.
func (p *draftPlan) takesBack(v *view) *node.RolloutView {
	if !p.wish.replace || v.status.Order.Level >= rollout.ChoiceLevel {
		return nil
	}
	return v.openOf(p.plan.Component)
}

// endOpen takes back what stands in the plan's way, if a person wants that.
func (c *cli) endOpen(ctx context.Context, v *view, p *draftPlan) error {
	if p.takesBack(v) == nil {
		return nil
	}
	if err := v.load(ctx); err != nil { // it may have ended since
		return err
	}
	if r := p.takesBack(v); r != nil {
		in := rollout.Intent{Verb: rollout.VerbRollback, Rollout: r.ID, Reason: "another one takes its place"}
		if err := c.sendCommand(ctx, v, in); err != nil {
			return err
		}
		back, err := c.heard(ctx, v, in)
		if err != nil {
			return err
		}
		if back, err = c.follow(ctx, v.client, back.ID, nil); err != nil {
			return err
		}
		c.sayMissing(back) // they get the new release when they can
		if err := v.load(ctx); err != nil {
			return err
		}
	}
	if p.sealed == nil {
		p.plan.From = v.active(p.plan.Component)
	}
	return nil
}
