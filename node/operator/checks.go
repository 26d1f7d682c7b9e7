package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	robot "github.com/starling-swarm/starling/node/update"
)

// CheckPlan makes those checks of [Operator.Plan] and [Operator.Start] that need no response from a
// robot. It is for a plan that was completed with a [Planner].
func (v *Operator) CheckPlan(ctx context.Context, plan *rollout.Plan, release *manifest.Release, x rollout.Extract) error {
	preview, err := rollout.NewPreview(plan, x, v.Swarm().Voters())
	if err != nil {
		return err
	}
	p := &Draft{Plan: plan, Release: release, Preview: preview, extract: x}
	return cmp.Or(v.checkNotActive(plan), checkSuccessor(ctx, v, p), checkLimits(v, p), v.CheckCanStart(plan.Component, plan.Choice.Replaces != 0))
}

// checkNotActive rejects a plan for the active release.
func (v *Operator) checkNotActive(p *rollout.Plan) error {
	if v.Swarm().Active(p.Component).Digest != p.Release.Digest {
		return nil
	}
	return problem(api.Refused, "to retry the release on a robot where it failed, run: starling node retry ROBOT", "%s %s is already the active release", p.Component, p.Release.Version)
}

// checkHasTargets rejects a release that no robot can install. No change of the plan would help.
func checkHasTargets(v *Operator, r *manifest.Release) error {
	robots := v.Roster.Robots()
	if len(robots) == 0 {
		return problem(api.Usage, "add a robot first: starling invite", "cannot roll out %s %s: the swarm has no robots", r.Component, r.Version)
	}
	if slices.ContainsFunc(robots, func(m member.Member) bool { return r.For(m.Labels) != nil }) {
		return nil
	}
	return problem(api.Usage, "build a --variant for the labels in use: "+v.Swarm().LabelsInUse(), "no variant of %s %s matches any robot", r.Component, r.Version)
}

// checkLimits rejects the limits of a plan that this swarm cannot keep.
func checkLimits(v *Operator, p *Draft) error {
	return errors.Join(checkFitsSwarm(v, p), checkTransferLevel(v, p.Plan), v.CheckWindow(p.Plan))
}

// checkFitsSwarm rejects plan parameters that this swarm cannot satisfy. The rollout state machine
// would accept them and silently adjust them to values that the user did not intend.
func checkFitsSwarm(v *Operator, p *Draft) error {
	var bad []string
	if n := int(p.Plan.CanaryMin); n > p.Preview.Robots {
		bad = append(bad, fmt.Sprintf("--canary-min %d: the rollout has only %s", n, human.Count(p.Preview.Robots, "robot")))
	}
	if n, may := p.Preview.Canaries.Count(), int(p.Plan.CanaryGate.MaxFailures); n > 0 && may >= n {
		bad = append(bad, fmt.Sprintf("--canary-max-failures %d: must be lower than the number of canaries (%d), or no failure could stop the rollout", may, n))
	}
	for i, f := range p.Plan.Floors {
		flag := fmt.Sprintf("--floor %s=%s:%d", f.Label, f.Value, f.MinAvailable)
		switch {
		case p.extract.Floors[i].Count() == 0:
			bad = append(bad, fmt.Sprintf("%s: no robot has this label (labels in use: %s)", flag, v.Swarm().LabelsInUse()))
		case f.MinAvailable == 0:
			bad = append(bad, flag+": the number of robots must be at least 1")
		}
	}
	if len(bad) == 0 {
		return nil
	}
	return problem(api.Usage, "change the plan's flags", "the plan does not fit this swarm: %s", strings.Join(bad, "; "))
}

// checkSuccessor rejects a release that may not replace the active release. The swarm would reject
// it too, but this check runs before anything is signed, and suggests an alternative.
func checkSuccessor(ctx context.Context, v *Operator, p *Draft) error {
	to, from := p.Plan.Release, p.Plan.From
	if blocked, err := v.IsBlocked(ctx, to.Digest); err != nil {
		return err
	} else if blocked && !p.Plan.DespiteQuarantine {
		return problem(api.Refused, "ship a fixed release with a new --version, or roll out the blocked release by adding: --allow-blocked --reason TEXT",
			"%s %s is blocked because it was rolled back earlier", p.Plan.Component, to.Version)
	}
	if !p.Release.MayReplace(from) {
		return problem(api.Refused, "roll out a supported version first: starling rollout start "+p.Release.From[0],
			"%s %s can only be installed over %s, but the active release is %s", p.Plan.Component, to.Version, strings.Join(p.Release.From, ", "), from.Version)
	}
	if from.IsZero() || to.Counter > from.Counter {
		return nil
	}
	old, _, err := v.FetchRelease(ctx, from)
	if err != nil {
		return fmt.Errorf("cannot check whether %s is a fallback release of %s: %w", to.Version, from.Version, err)
	}
	return checkFallback(old, p.Release)
}

// IsBlocked reports whether a release is blocked because it was rolled back. The status lists only
// the newest blocked releases, so IsBlocked also searches the node's rollout history.
func (v *Operator) IsBlocked(ctx context.Context, d manifest.Digest) (bool, error) {
	if v.Swarm().isBlocked(d) {
		return true, nil
	}
	all, err := v.Client.Rollouts(ctx)
	if err != nil {
		return false, err
	}
	i := slices.IndexFunc(all.Rollouts, func(r node.RolloutView) bool { return r.Release.Digest == d || r.Settings.Ref().Digest == d }) // the list is sorted newest first
	return i >= 0 && all.Rollouts[i].StatusValue() == order.Reverted && all.Rollouts[i].Code() != cause.RolloutNeedLost, nil
}

// checkFallback rejects a downgrade to a release that is not a fallback of the active release.
func checkFallback(active, to *manifest.Release) error {
	if active.MayFallBackTo(to.Ref()) {
		return nil
	}
	may := "has no fallback releases"
	if len(active.Fallbacks) > 0 {
		names := lists.Map(active.Fallbacks, func(f manifest.Ref) string { return f.Version })
		may = "can roll back only to " + strings.Join(names, ", ")
	}
	return problem(api.Refused, fmt.Sprintf("ship the files of %s with a new --version; to allow rollbacks in future, build releases with --fallback", to.Version),
		"%s %s is older than the active release %s, which %s", to.Component, to.Version, active.Version, may)
}

// checkTransferLevel rejects transfer limits if the swarm's feature level does not support them.
func checkTransferLevel(v *Operator, p *rollout.Plan) error {
	if o := v.Status.Order; !p.Transfer.IsZero() && o != nil && o.Level < feature.TransferLimits {
		return problem(api.Refused, "omit --max-rate and --only-when, or set transfer in each robot's configuration, or "+UpgradeHint,
			"transfer limits require feature level %d, but swarm %s is at level %d: some members may run an older version of Starling", feature.TransferLimits, v.Status.Swarm, o.Level)
	}
	return nil
}

// CheckLevel returns an error if the swarm's feature level is too low for a plan with this
// selection, or for a plan that watches metrics. [Operator.Plan] makes the same check; call
// CheckLevel to fail early, before a long build.
func (v *Operator) CheckLevel(s Selection, watchesMetrics bool) error {
	return cmp.Or(s.CheckLevel(v.Status), checkMetricsLevel(watchesMetrics, v.Status))
}

// CheckWindow returns an error if the plan has an update window that some members may be too old to
// read. [Operator.Plan] makes the same check; call CheckWindow to fail early, before a long build.
func (v *Operator) CheckWindow(p *rollout.Plan) error {
	if o := v.Status.Order; !p.Window.IsZero() && o != nil && o.Level < feature.UpdateWindows {
		return problem(api.Refused, UpgradeHint, "--window requires feature level %d, but the swarm is at level %d", feature.UpdateWindows, o.Level)
	}
	return nil
}

// checkMetricsLevel rejects a plan that watches metrics if some members may be too old to read it.
func checkMetricsLevel(watches bool, s *node.Status) error {
	if !watches || s.Order == nil || s.Order.Level >= feature.MetricComparisons {
		return nil
	}
	return problem(api.Refused, UpgradeHint, "--metrics requires feature level %d, but the swarm is at level %d", feature.MetricComparisons, s.Order.Level)
}

// isAgent reports whether a release updates Starling itself.
func isAgent(rel *manifest.Release) bool {
	return slices.ContainsFunc(rel.Variants, func(v manifest.Variant) bool { return v.Driver == manifest.AgentDriver })
}

// withBuiltInReports returns the given nodes with placeholder reports added for the draft's component,
// if that is Starling itself, the fleet configuration, or a component that the release adds. They are needed
// because robots do not report such a component before its first rollout.
//
// A robot that responded to the release's disk space query gets a placeholder, because the response
// shows that the robot has or accepts the component. An offline robot also gets a placeholder if it may
// have the component.
func (p *Draft) withBuiltInReports(all *node.Nodes) *node.Nodes {
	if !isAgent(p.Release) && !fleetconfig.IsRelease(p.Release) && !p.Release.Adds() {
		return all
	}
	out := &node.Nodes{Nodes: slices.Clone(all.Nodes)}
	for i, n := range out.Nodes {
		tooOld := fleetconfig.IsRelease(p.Release) && n.Level > 0 && n.Level < feature.FleetSettings
		if n.StateValue() != gossip.Alive && !tooOld || slices.ContainsFunc(p.diskSpace.Robots, func(r node.RobotRoom) bool { return r.ID == n.ID }) {
			out.Nodes[i].Reports = append(slices.Clip(n.Reports), node.ReportView{Component: p.Release.Component})
		}
	}
	return out
}

// checkAgentComponent rejects a release that uses the component name "agent" for other software, in
// a swarm where that component is Starling itself.
func (p *Draft) checkAgentComponent(ctx context.Context, v *Operator, all *node.Nodes) error {
	if p.Release.Component != manifest.AgentComponent || isAgent(p.Release) {
		return nil
	}
	theirs := len(p.diskSpace.Robots) == 0 || slices.ContainsFunc(all.Nodes, func(n node.NodeView) bool {
		return slices.ContainsFunc(n.Reports, func(r node.ReportView) bool {
			return r.Component == manifest.AgentComponent && r.Running.Ref().Digest != robot.Packaged.Digest
		})
	})
	if active := v.Swarm().Active(manifest.AgentComponent); !active.IsZero() {
		rel, _, err := v.FetchRelease(ctx, active)
		if err != nil && ctx.Err() != nil {
			return err
		}
		theirs = err != nil || !isAgent(rel) // if in doubt, allow it: robots make the same check
	}
	if theirs {
		return nil
	}
	return problem(api.Refused, "specify a package such as starling_1.1.0_arm64.deb, or use another --component for your own software", "component agent is reserved for Starling itself, but this release contains neither a Starling package nor a starlingd binary")
}
