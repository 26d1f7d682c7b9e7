package shipping

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// UnchangedResult is the output of "starling ship" if there is nothing to roll out.
type UnchangedResult struct {
	Schema  string           `json:"schema"`
	Release node.ReleaseName `json:"release"` // the release that has the same content
	Pending []string         `json:"pending"` // the robots that are not known to run it
}

// reportUnchanged reports whether the selected robots are already meant to run a release with the
// shipment's content, and no copy of it is known to be damaged. If so, it prints the command's result.
// Pending robots set the same exit code as after a rollout.
func (s *Shipment) reportUnchanged(ctx context.Context, c *cli.Env, v *operator.Operator) (bool, error) {
	component := s.Release.Component
	if v.Status.Order == nil {
		return false, nil
	}
	robots, err := selectedRobots(ctx, v, s.Plan.Only)
	if err != nil {
		return false, err
	}
	if open := v.Swarm().OpenRollout(component); open != nil {
		return s.rejoin(ctx, c, v, open, robots)
	}
	out := UnchangedResult{Schema: "starling.unchanged/v1"}
	compared := map[manifest.Ref]bool{}
	for _, n := range robots {
		t := n.TargetOf(component)
		if t == nil || t.Tentative { // a new release is right in any case
			return false, nil
		}
		target := t.Release.Ref()
		if compared[target] {
			continue
		}
		if _, listed := v.Trust.ReleaseByDigest(target.Digest); !listed {
			return false, nil
		}
		old, _, err := v.FetchRelease(ctx, target)
		if err != nil || !sameContent(*s.Release, old) {
			return false, err
		}
		if blocked, err := v.IsBlocked(ctx, target.Digest); blocked || err != nil {
			return false, err
		}
		compared[target], out.Release = true, cli.NameOf(old)
	}
	if len(compared) == 0 {
		return false, nil
	}
	if repairs, err := s.repairs(ctx, c, v, robots); repairs || err != nil {
		return false, err
	}
	if robots, err = selectedRobots(ctx, v, s.Plan.Only); err != nil { // the node now knows the release's variants
		return false, err
	}
	out.Pending = pendingRobots(robots, component)
	err = c.Result(out, func() {
		c.Print("Nothing to ship: the files are the same as in %s %s", component, out.Release.Version)
		if len(out.Pending) > 0 {
			c.Hint("that release does not run on %s; to see why, run: starling rollout explain %s", human.JoinFirst(out.Pending, 4, ", "), out.Pending[0])
		}
		if offline := offlineRobots(robots, out.Pending); len(offline) > 0 {
			c.Note("Offline, and judged by the last report: %s", human.JoinFirst(offline, 4, ", "))
		}
	})
	if err == nil && len(out.Pending) > 0 && !s.Detach {
		err = problem.Outcome{Code: api.Missing}
	}
	return true, err
}

// pendingRobots returns the names of the robots that are not known to have reached their target.
func pendingRobots(robots []*node.NodeView, component string) []string {
	names := []string{}
	for _, n := range robots {
		if t := n.TargetOf(component); t != nil && t.Pending {
			names = append(names, string(n.ID))
		}
	}
	return names
}

// offlineRobots returns the names of the robots that are offline and not pending.
func offlineRobots(robots []*node.NodeView, pending []string) (names []string) {
	for _, n := range robots {
		if !n.Online() && !slices.Contains(pending, string(n.ID)) {
			names = append(names, string(n.ID))
		}
	}
	return names
}

// rejoin follows an open rollout instead of replacing it, if it has the shipment's content and robots. It
// reports whether that is so.
func (s *Shipment) rejoin(ctx context.Context, c *cli.Env, v *operator.Operator, open *node.RolloutView, robots []*node.NodeView) (bool, error) {
	only, err := v.Swarm().Select("--only", s.Plan.Only)
	if err != nil || !s.Plan.Replace || open.StatusValue() != order.Running {
		return false, err
	}
	plan, err := v.FetchPlan(ctx, open)
	if err != nil || !planflags.IsImmediate(plan) || !slices.Equal(plan.Choice.Only.All(), only.All()) {
		return false, err
	}
	old, _, err := v.FetchRelease(ctx, open.Release.Ref())
	if err != nil || !sameContent(*s.Release, old) {
		return false, err
	}
	updated := lists.Filter(robots, func(n *node.NodeView) bool { return n.Runs(old.Component, open.Release.Digest) }) // the rollout repairs the others
	if repairs, err := s.repairs(ctx, c, v, updated); repairs || err != nil {
		return false, err
	}
	c.Note("Nothing new to ship: rollout %d (%s) has the same files", open.ID, open.Subject())
	if s.starting != nil {
		s.starting()
	}
	return true, s.await(ctx, c, v, open)
}

// repairs reports whether the shipment is needed although its content is not new, and prints the reason.
func (s *Shipment) repairs(ctx context.Context, c *cli.Env, v *operator.Operator, robots []*node.NodeView) (bool, error) {
	damage, err := findDamage(ctx, v, s.Release, robots)
	if damage != "" {
		c.Note("Shipping the same files again: %s", damage)
	} else if err == nil && v.Status.Warns(storeDamaged) {
		c.Warn("this machine's store has a damaged image that these files cannot repair; to list it, run: starling store verify")
	}
	return damage != "", err
}

// sameContent reports whether two releases differ at most in their names, notes and provenance.
func sameContent(a manifest.Release, b *manifest.Release) bool {
	a.Version, a.Counter, a.Notes, a.Provenance = b.Version, b.Counter, b.Notes, b.Provenance
	return a.Digest() == b.Digest()
}

// selectedRobots returns the robots that only selects, or all robots if it is zero.
func selectedRobots(ctx context.Context, v *operator.Operator, only operator.Selector) (robots []*node.NodeView, err error) {
	set, err := v.Swarm().Select("--only", only)
	if err != nil {
		return nil, err
	}
	all, err := v.Client.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	for i := range all.Nodes {
		if n := &all.Nodes[i]; n.RoleValue() == member.Robot && !n.Revoked && (only.IsZero() || set.Has(int(n.Index))) {
			robots = append(robots, n)
		}
	}
	return robots, nil
}
