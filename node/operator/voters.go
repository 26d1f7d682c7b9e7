package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// SetVoters chooses the voters, as [node.Node.SetVoters] does. Unless too many of them are offline, it
// returns when they have a leader. If the node cannot carry the rollouts over, those that were
// running start again under new IDs; robots that have the release keep it and count as updated.
func (v *Operator) SetVoters(ctx context.Context, names []member.ID) (*node.VotersChange, error) {
	if err := v.Refresh(ctx); err != nil {
		return nil, err
	}
	out, err := v.Client.SetVoters(ctx, node.VotersRequest{Names: names})
	if err != nil || !out.Changed {
		return out, err
	}
	open := slices.DeleteFunc(v.Status.Open(), func(r *node.RolloutView) bool { return out.Carried || r.StatusValue() != order.Running })
	if len(out.Voters)-len(out.Offline) >= out.Need {
		err = v.awaitNewVoters(ctx, out.Carried)
	} else if len(open) > 0 {
		err = problem(api.NoQuorum, "", "too few of the new voters are online")
	}
	for _, r := range slices.Backward(open) {
		if err == nil {
			err = v.restart(ctx, r)
		}
		if err != nil {
			return out, problem(api.ProblemOf(err).Code, fmt.Sprintf("start it again: starling rollout start %s --component %s", &r.Release, r.Component),
				"the voters were changed, but rollout %d has ended: %s", r.ID, api.ProblemOf(err).Reason)
		}
	}
	return out, err
}

// awaitNewVoters waits until a new generation has a leader. If a state was carried over, it also waits
// for the generation's first decision.
func (v *Operator) awaitNewVoters(ctx context.Context, carried bool) error {
	for s, err := range v.Client.Watch(ctx) {
		if err != nil {
			return err
		}
		if s.Quorum.OK && s.Quorum.Leader != "" && (!carried || s.Order.Index > 0) {
			return v.Refresh(ctx)
		}
	}
	return ended(ctx, "the voters were changed, but they have not elected a leader yet")
}

// restart starts a rollout that a re-bootstrap has ended again, with the same limits.
func (v *Operator) restart(ctx context.Context, r *node.RolloutView) error {
	earlier, err := v.FetchPlan(ctx, r)
	all, nodesErr := v.Client.Nodes(ctx)
	if err := errors.Join(err, nodesErr); err != nil {
		return err
	}
	plan := *earlier
	plan.From = v.Swarm().Active(plan.Component)
	if !plan.Settings.IsZero() {
		plan.SettingsFrom = v.Swarm().Active(fleetconfig.Component)
	}
	before := []string{order.Verify.String(), order.Sim.String()}
	if plan.Sim && !slices.Contains(before, r.Stage) || plan.HIL && !slices.Contains(append(before, order.HIL.String()), r.Stage) {
		plan.Sim, plan.HIL = false, plan.HIL && r.StageValue() == order.HIL
		plan.Waived = fmt.Sprintf("the tests have passed in rollout %d", r.ID)
	}
	if planner := (&Planner{Swarm: v.Swarm(), Nodes: all.Nodes}); planner.namesRobots() {
		c := plan.Choice
		c.Generation, c.Replaces = v.Status.Order.Generation, 0
		if r.StageValue() == order.Canary { // no further robot gets an untested release
			c.First = c.First.Union(openedCanaries(v.Roster, r)).Trim()
		}
		c.Last = c.Last.Union(planner.unavailable(plan.Component)).Minus(c.First).Trim()
		plan.Choose(c)
	}
	draft, _, err := v.Replan(ctx, &plan, &plan)
	if err != nil {
		return err
	}
	next, err := v.Start(ctx, draft, StartOptions{NoPacks: true})
	if err == nil {
		v.notify("rollout %d continues as rollout %d", r.ID, next.ID)
	}
	return err
}

// openedCanaries returns the robots that have been in a batch of r, except for the test benches.
func openedCanaries(roster *member.Roster, r *node.RolloutView) (out member.Set) {
	for _, name := range r.Opened {
		if m := roster.ByID(member.ID(name)); m != nil && m.Labels["role"] != "hil" {
			out = out.With(int(m.Index))
		}
	}
	return out
}
