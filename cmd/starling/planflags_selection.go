package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// selectionFlags are the flags that select the robots of a plan.
type selectionFlags struct {
	operator.Selection // complete after parse

	requires       *requirements // of the robots' drivers
	only, together string
	emptyOnly      bool // --only was given without a value, as by an unset shell variable
}

func (w *selectionFlags) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&w.only, "only", "", "no other robots take part: those with a label (site=north), or by name (r03,r11); the others keep theirs until a later rollout includes them")
	f.StringVar(&w.together, "together", "", "robots that switch at one moment, after all others, when every one of them is ready: site=hall-1, or by name")
	f.BoolVar(&w.Replace, "replace", false, "the open rollout of the component ends here, and its canaries get this release first")
	f.BoolVar(&w.InUse, "watch-in-use", false, "hours of watching count only while a robot works: its update lock is closed, or, without a lock, its program does not say that it charges")
}

// parse fills in the selectors. canary is the value of --canary, which may be a share instead.
func (w *selectionFlags) parse(r *reader, canary string) {
	if isShare(canary) {
		canary = ""
	}
	w.Only, w.Together, w.Canaries = r.selector("--only", w.only), r.selector("--together", w.together), r.selector("--canary", canary)
}

func (r *reader) selector(flag, text string) operator.Selector {
	s, err := operator.ParseSelector(text)
	r.unclear(flag, err, "")
	return s
}

// isShare reports whether text is meant as a percentage, even if it lacks the sign.
func isShare(text string) bool {
	_, err := strconv.ParseFloat(text, 64) // not human.Number: 1,2 names two robots
	return err == nil || strings.ContainsAny(text, "%％") && !strings.Contains(text, "=")
}

// planner returns the planner for a draft. all are the members as the agent sees them.
func (p *draftPlan) planner(ctx context.Context, v *view, all *node.Nodes) *operator.Planner {
	return &operator.Planner{
		Swarm: v.swarm(), Nodes: all.Nodes, Release: p.release, Selection: p.wish.Selection, Unready: p.lack,
		PlanOf: func(r *node.RolloutView) (*rollout.Plan, error) { return v.planOf(ctx, r) },
	}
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
	if !p.wish.Replace || v.status.Order.Level >= rollout.ChoiceLevel {
		return nil
	}
	return v.swarm().OpenRollout(p.plan.Component)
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
