package operator

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// CheckNotRollingOut returns an error if the component's open rollout is for this release.
func (s Swarm) CheckNotRollingOut(component string, release manifest.Digest) error {
	if r := s.OpenRollout(component); r != nil && r.Release.Digest == release {
		return problem(api.Refused, fmt.Sprintf("starling rollout watch %d", r.ID), "rollout %d is already rolling out %s %s", r.ID, component, &r.Release)
	}
	return nil
}

// Rebase sets plan.From for a plan that replaces an open rollout. Normally the plan starts from the
// active release. If the open rollout has updated all robots and is in its final soak time, the
// plan starts from that rollout's release. Choose already sets plan.From; call Rebase if the open
// rollout may have advanced since then.
func (p *Planner) Rebase(plan *rollout.Plan) error {
	open := p.Swarm.OpenRollout(plan.Component)
	if open == nil {
		return nil
	}
	plan.From = p.Swarm.Active(plan.Component)
	if open.StageValue() != order.Soak || open.StatusValue() != order.Running {
		return nil
	}
	replaced, err := p.PlanOf(open)
	if err != nil {
		return fmt.Errorf("replace rollout %d: %w", open.ID, err)
	}
	if len(replaced.Choice.Only) == 0 { // a partial rollout never changes the active release
		plan.From = open.Release.Ref()
	}
	return nil
}

// replace changes the plan so that its start ends the open rollout of the same component. If the
// user has not chosen canaries, replace selects robots that already run the open rollout's release
// as canaries.
func (p *Planner) replace(plan *rollout.Plan, c *rollout.Choice) error {
	open := p.Swarm.OpenRollout(plan.Component)
	if open == nil {
		return problem(api.Refused, "run the command again without --replace", "nothing to replace: no rollout of %s is in progress", plan.Component)
	}
	if err := p.Rebase(plan); err != nil {
		return err
	}
	c.Replaces = open.ID
	if !p.Selection.Canaries.IsZero() || plan.CanaryPermille == 0 && plan.CanaryMin == 0 {
		return nil
	}
	takesPart := func(n *node.NodeView) bool {
		return n.RoleValue() == member.Robot && !n.Revoked && p.Release.For(n.Labels) != nil && (len(c.Only) == 0 || c.Only.Has(int(n.Index)))
	}
	canaries := max(int(plan.CanaryMin), len(open.Opened)*int(plan.CanaryPermille)/1000, 1)
	onlyVoters := !slices.ContainsFunc(p.Nodes, func(n node.NodeView) bool { return takesPart(&n) && !n.Voter })
	if onlyVoters { // voters switch one at a time
		canaries = 1
	}
	for i := range p.Nodes {
		n := &p.Nodes[i]
		eligible := takesPart(n) && n.StateValue() == gossip.Alive && n.Voter == onlyVoters && !c.Together.Has(int(n.Index))
		if eligible && c.First.Count() < canaries && n.Runs(open.Component, open.Release.Digest) {
			c.First = c.First.With(int(n.Index))
		}
	}
	return nil
}
