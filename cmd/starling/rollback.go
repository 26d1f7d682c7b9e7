package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

func (c *cli) rollbackCommand() *cobra.Command {
	var to, reason, component string
	var local, detach bool
	cmd := &cobra.Command{
		Use:   "rollback [ID]",
		Short: "Take a rollout back everywhere, also after it is done; or this robot alone",
		Long: `Stop the last rollout and send every robot back to what was active before it, or
after its end to one of its fallbacks (--to). What is taken back is blocked. If the
last rollout was taken back already, --to takes back what is active before it as well.
It ends when no robot runs it any more that can go back by itself, as ship does.

With --local, on a robot, only this robot goes back to its last committed slot. That
needs no key, no agreement and no network.`,
		Example: `  starling rollback --reason "drifts to the left"
  starling rollback --to 1.4.1 --yes
  starling rollback --local --component app`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			if local {
				if to != "" || len(args) > 0 {
					return usageError("--local goes back one step; it takes neither --to nor a rollout")
				}
				return c.rollbackHere(cmd.Context(), component, reason)
			}
			return c.rollback(cmd.Context(), args, to, reason, detach)
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "go back to this version, a fallback of what runs")
	cmd.Flags().StringVar(&reason, "reason", "", "why, for people")
	cmd.Flags().BoolVar(&local, "local", false, "this robot only")
	cmd.Flags().BoolVar(&detach, "detach", false, "end when the swarm has decided it")
	cmd.Flags().StringVar(&component, "component", "", "with --local: which component (default the only one)")
	return cmd
}

func (c *cli) rollbackHere(ctx context.Context, component, reason string) error {
	return ask(ctx, c, func(cl *api.Client, ctx context.Context) (*node.ComponentView, error) {
		return cl.Rollback(ctx, component, reason)
	}, func(out *node.ComponentView) {
		if strings.HasPrefix(out.Reason, "nothing to go back to") {
			c.say("%s goes on with %s: nothing else that ran well is left on this robot", out.Name, out.Running)
			c.next("ship a better release: starling ship PATH --version V; back to a program that was adopted: starling adopt UNIT --undo")
			return
		}
		if out.Stopped != "" {
			c.say("%s goes back, and is not started: %s", out.Name, out.Stopped)
			return
		}
		c.say("%s goes back; it is at phase %s and runs %s", out.Name, out.Phase, out.Running)
	})
}

func (c *cli) rollback(ctx context.Context, args []string, to, reason string, detach bool) error {
	id, err := parseID(args)
	if err != nil {
		return err
	}
	v, err := c.look(ctx)
	if err != nil {
		return err
	}
	defer v.close()
	r, err := v.about(ctx, id)
	if v.status.Rollout == nil && id == 0 && to != "" {
		r, err = v.before(ctx, to, err)
	}
	if err != nil {
		return v.stillActive(ctx, id, err)
	}
	if id == 0 && to == "" {
		if err := v.newest(ctx, r); err != nil {
			return err
		}
	}
	if r.Status == "reverted" && to == "" {
		next := "nothing is left to go back to: ship a better release with starling ship PATH --version V"
		if i := slices.IndexFunc(v.status.Components, func(s node.SwarmComponent) bool { return s.Name == r.Component && s.Previous != nil }); i >= 0 {
			next = fmt.Sprintf("to go back from what is active, too: starling rollback --to %s/%s", r.Component, v.status.Components[i].Previous)
		}
		return problem(api.Refused, next,
			"rollout %d of %s %s is reverted already: %s", r.ID, r.Component, &r.Release, r.Text)
	}
	if to == "" && r.Final && v.first(r.Component) {
		next := "on each robot, back to the program it had before: starling rollback --local; or ship a better release: starling ship"
		if r.Component == manifest.AgentComponent {
			next = "ship the older package: starling ship --component agent FILE.deb --version V; or on each robot: starling rollback --local --component agent"
		}
		return problem(api.Refused, next, "%s is the first release of %s, and rolled out: the swarm has none to go back to", &r.Release, r.Component)
	}
	in := rollout.Intent{Verb: rollout.VerbRollback, Rollout: r.ID, Reason: reason}
	comp, what, goal := r.Component, r.Release.Version, r.From.String()
	if to != "" {
		var version string
		comp, version = splitRelease(to, r.Component)
		l, err := v.find(comp, version)
		if err != nil {
			return err
		}
		in.To, goal = l.Ref, l.Ref.Version
	}
	// With a release it is about what is active, whichever rollout brought that.
	beyond := r.Status == "reverted" || comp != r.Component
	was := v.active(comp)
	if beyond && in.To == was {
		all, err := v.client.Nodes(ctx)
		if err != nil {
			return err
		}
		if was = aboveActive(all, comp, was); was.IsZero() || v.status.Order.Level < rollout.ChoiceLevel {
			return problem(api.Refused, "starling status", "%s %s is active already", comp, in.To.Version)
		}
		if v.status.Rollout == nil {
			return forgotten(all, comp, was)
		}
	}
	if beyond {
		what = was.Version
	}
	if err := c.awaitQuorum(ctx, v); err != nil {
		return err
	}
	if err := c.confirm(fmt.Sprintf("Take %s %s back everywhere, to %s, and block it?", comp, what, goal)); err != nil {
		return err
	}
	if !beyond && detach {
		return c.sendAndShow(ctx, v, in)
	}
	if err := c.sendCommand(ctx, v, in); err != nil {
		return err
	}
	if !beyond {
		return c.watchBack(ctx, v, in)
	}
	if err := c.nowActive(ctx, v.client, comp, in.To); err != nil || detach {
		return err
	}
	return c.awaitLeft(ctx, v.client, comp, was)
}

// newest refuses to take r for the last rollout if another component's has begun after it.
func (v *view) newest(ctx context.Context, r *node.RolloutView) error {
	all, err := v.client.Rollouts(ctx)
	if err != nil {
		return err
	}
	if len(all.Rollouts) == 0 || all.Rollouts[0].ID <= r.ID {
		return nil
	}
	last := &all.Rollouts[0]
	next := fmt.Sprintf("this one: starling rollback %d", r.ID)
	if i := slices.IndexFunc(v.status.Components, func(s node.SwarmComponent) bool { return s.Name == last.Component && s.Previous != nil }); i >= 0 {
		next += fmt.Sprintf("; the other: starling rollback --to %s/%s", last.Component, v.status.Components[i].Previous)
	}
	return problem(api.Usage, next, "rollout %d of %s %s is %s, and rollout %d of %s %s has begun after it: which?",
		r.ID, r.Component, &r.Release, r.Status, last.ID, last.Component, &last.Release)
}

// aboveActive is the newest release of a component that robots run though an older one is active: it was for
// some of them only, or another rollout took its place.
func aboveActive(all *node.Nodes, component string, active manifest.Ref) (newest manifest.Ref) {
	for i := range all.Nodes {
		for _, rep := range all.Nodes[i].Reports {
			if r := rep.Running.Ref(); rep.Component == component && r.Counter > max(active.Counter, newest.Counter) {
				newest = r
			}
		}
	}
	return newest
}

// forgotten says how robots leave a release that they got before the swarm was started anew: the deciding
// robots block only what they know a rollout of.
func forgotten(all *node.Nodes, component string, release manifest.Ref) error {
	var names []string
	for i := range all.Nodes {
		if n := &all.Nodes[i]; !n.Revoked && n.Runs(component, release.Digest) {
			names = append(names, string(n.ID))
		}
	}
	on := strings.Join(names, ",")
	return problem(api.Refused, fmt.Sprintf("starling rollout start %s/%s --only %s, and then starling rollback; or ship a newer release", component, release.Version, on),
		"nothing has changed: %s got %s before the swarm was started anew, and only a rollout of it can be taken back", on, release.Version)
}

// watchBack shows how robots go back, until none is left that does so by itself.
func (c *cli) watchBack(ctx context.Context, v *view, in rollout.Intent) error {
	r, err := c.heard(ctx, v, in)
	if err != nil {
		return err
	}
	if c.json {
		if !r.Final {
			r, err = c.until(ctx, v.client, func(o *node.RolloutView) bool { return o.Final && o.ID == r.ID })
		}
		if err == nil {
			r, err = settle(ctx, v.client, r, nil)
		}
	} else {
		r, err = c.follow(ctx, v.client, r.ID, nil)
	}
	if err != nil {
		return err
	}
	if err := c.answer(schemaed(r), func() { c.sayMissing(r) }); err != nil {
		return err
	}
	if len(r.Missing) > 0 {
		return outcome{api.Missing}
	}
	if r.Counts == nil { // another one is shown: only robots tell whether they are back
		return c.awaitLeft(ctx, v.client, r.Component, r.Release.Ref())
	}
	return nil
}

// awaitLeft returns when no robot runs a release any more, but those that cannot leave it by
// themselves: they are named.
func (c *cli) awaitLeft(ctx context.Context, cl *api.Client, component string, was manifest.Ref) error {
	on := func(n *node.NodeView) bool { return !n.Revoked && n.Runs(component, was.Digest) }
	if err := await(ctx, cl, func(n *node.NodeView) bool { return on(n) && !cannotLeave(n, component, was.Digest) }, func(*node.Status) error { return nil }); err != nil {
		return err
	}
	all, err := cl.Nodes(ctx)
	if err != nil {
		return err
	}
	var left []string
	for i := range all.Nodes {
		if on(&all.Nodes[i]) {
			left = append(left, string(all.Nodes[i].ID))
		}
	}
	if len(left) == 0 {
		c.note("no robot runs %s any more", was.Version)
		return nil
	}
	c.note("%d still run %s: %s", len(left), was.Version, strings.Join(left, ", "))
	c.next("why one does not go back: starling rollout explain %s", left[0])
	return outcome{api.Missing}
}

// stillActive says how to take back what a rollout brought that is over, and not the last one: another
// component's came after it. Else it returns none, the error for such a rollout.
func (v *view) stillActive(ctx context.Context, id uint64, none error) error {
	if id == 0 {
		return none
	}
	r, err := v.client.Rollout(ctx, id)
	if err != nil {
		return none
	}
	for _, s := range v.status.Components {
		if s.Name == r.Component && s.Active != nil && s.Previous != nil && s.Active.Digest == r.Release.Digest {
			return problem(api.Usage, fmt.Sprintf("starling rollback --to %s/%s", s.Name, s.Previous), "rollout %d is over, and another one came after it; %s %s is still active", id, s.Name, s.Active)
		}
	}
	return none
}

// before stands for the rollouts of the generations before this one, which are over: what they
// made active can be taken back as ever. none is the error if there were none.
func (v *view) before(ctx context.Context, to string, none error) (*node.RolloutView, error) {
	all, err := v.client.Rollouts(ctx)
	if err != nil {
		return nil, err
	}
	if all.Started == 0 || len(v.status.Components) == 0 {
		return nil, none
	}
	if len(v.status.Components) > 1 && !strings.Contains(to, "/") {
		return nil, problem(api.Usage, "starling rollback --to COMPONENT/"+human.ShellQuote(to), "robots have several components, and no last rollout says which is meant")
	}
	return &node.RolloutView{ID: all.Started, Component: v.status.Components[0].Name, Status: "reverted", Final: true}, nil
}

// first reports whether a release is active and none was before it.
func (v *view) first(component string) bool {
	return slices.ContainsFunc(v.status.Components, func(s node.SwarmComponent) bool {
		return s.Name == component && s.Active != nil && s.Previous == nil
	})
}

// nowActive waits for the agent to see that a release is active, and says so.
func (c *cli) nowActive(ctx context.Context, cl *api.Client, component string, to manifest.Ref) error {
	for s, err := range cl.Watch(ctx) {
		if err != nil {
			return err
		}
		for _, comp := range s.Components {
			if comp.Name != component || comp.Active == nil || comp.Active.Digest != to.Digest {
				continue
			}
			return c.answer(s, func() {
				c.say("%s %s is active; robots go back to it", component, to.Version)
			})
		}
	}
	return ended(ctx, unheard)
}
