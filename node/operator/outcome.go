package operator

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// Outcome returns the exit code of a command for which [Watch] has returned r. It is api.Done only if
// the rollout has completed on all robots.
func Outcome(r *node.RolloutView) api.Code {
	switch r.StatusValue() {
	case order.Finished:
		if len(r.Missing) > 0 {
			return api.Missing
		}
		return api.Done
	case order.Held:
		return api.Waiting
	case order.Running, order.RollingOff:
		return api.TimedOut
	}
	return api.Halted
}

// missingByReports lists the robots that a completed rollout has left behind, if the status did not do so
// before it moved on to another rollout. Without the plan or the release, it considers all robots.
func missingByReports(ctx context.Context, cl *api.Client, r *node.RolloutView) ([]string, error) {
	v, err := Connect(ctx, cl, nil)
	if err != nil {
		return nil, err
	}
	all, err := cl.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	plan, noPlan := v.FetchPlan(ctx, r)
	rel, _, noRelease := v.FetchRelease(ctx, r.Release.Ref())
	missing := []string{}
	for _, n := range all.Nodes {
		takesPart := n.RoleValue() == member.Robot && !n.Revoked && n.Labels[member.PinLabel(r.Component)] == "" &&
			(noPlan != nil || plan.Choice.Only.Count() == 0 || plan.Choice.Only.Has(int(n.Index))) && (noRelease != nil || rel.For(n.Labels) != nil)
		if takesPart && !hasCommitted(&n, r) && !slices.ContainsFunc(n.Reports, func(rep node.ReportView) bool {
			return rep.Component == r.Component && rep.Running != nil && rep.Running.Counter > r.Release.Counter
		}) {
			missing = append(missing, string(n.ID))
		}
	}
	return missing, nil
}

// Releases returns the component and all of its releases that are rolled back.
func (r *RollbackResult) Releases() (component string, releases []manifest.Ref) {
	component, first := r.Component, r.From
	if r.Rollout != nil {
		component, first = r.Rollout.Component, r.Rollout.Release.Ref()
	}
	return component, slices.DeleteFunc(append([]manifest.Ref{first}, r.Others()...), manifest.Ref.IsZero)
}

// ReachesRobot reports whether a robot has received the rollback. Once the voters have recorded a
// rollback, it reaches every online robot.
func (r *RollbackResult) ReachesRobot(ctx context.Context, cl *api.Client) (bool, error) {
	all, err := cl.Nodes(ctx)
	d := r.Delivery
	return err == nil && slices.ContainsFunc(all.Nodes, func(n node.NodeView) bool {
		return n.RoleValue() == member.Robot && !n.Revoked && (d == nil && n.Online() || d != nil && (n.Self || slices.Contains(d.Received, string(n.ID))))
	}), err
}

// Await waits for all robots that can roll back automatically, and returns those that may still run a
// release that is rolled back. The function watch follows the rollout as [Watch] does, and may show
// its progress.
func (r *RollbackResult) Await(ctx context.Context, cl *api.Client, watch func(id uint64) (*node.RolloutView, error)) (pending []string, err error) {
	component, releases := r.Releases()
	if r.Rollout != nil {
		last, err := watch(r.Rollout.ID)
		if err != nil {
			return nil, err
		}
		if pending = slices.Clone(last.Missing); len(pending) > 0 || last.Counts != nil && last.Missing != nil && last.StatusValue() == order.Reverted {
			releases = releases[1:] // otherwise only the robots' own reports show which are pending
		}
	}
	add := func(left []string) {
		for _, id := range left {
			pending = lists.AppendNew(pending, id)
		}
	}
	for _, release := range releases {
		left, err := AwaitRollback(ctx, cl, component, release)
		if err != nil {
			return nil, err
		}
		add(left)
	}
	unaware, err := r.unawareRobots(ctx, cl, component)
	if err != nil {
		return nil, err
	}
	add(unaware)
	return pending, nil
}

// unawareRobots returns the robots that have missed a rollback without a quorum, because they are offline or
// too old for it. They may be in contact with the voters, who continue the rollout, so their last reports prove nothing.
func (r *RollbackResult) unawareRobots(ctx context.Context, cl *api.Client, component string) ([]string, error) {
	if r.Delivery == nil {
		return nil, nil
	}
	all, err := cl.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	var unaware []string
	for _, n := range all.Nodes {
		hasComponent := n.ReportOf(component) != nil || n.AwaitsReport(component)
		missed := slices.Contains(r.Delivery.TooOld, string(n.ID)) || !n.Online() && !slices.Contains(r.Delivery.Received, string(n.ID))
		if n.RoleValue() == member.Robot && !n.Revoked && hasComponent && !n.Self && missed {
			unaware = append(unaware, string(n.ID))
		}
	}
	return unaware, nil
}
