package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	robot "github.com/starling-swarm/starling/node/update"
)

// checkFitsSwarm refuses what a plan asks for and this swarm cannot give: the machine would
// take it, and round it to something that nobody meant.
func checkFitsSwarm(v *Operator, p *Draft) error {
	var bad []string
	if n := int(p.Plan.CanaryMin); n > p.Preview.Robots {
		bad = append(bad, fmt.Sprintf("--canary-min %d: the release is for %d robots here", n, p.Preview.Robots))
	}
	if n, may := p.Preview.Canaries.Count(), int(p.Plan.CanaryGate.MaxFailures); n > 0 && may >= n {
		bad = append(bad, fmt.Sprintf("--canary-max-failures %d: there are %d canaries, so no failure could ever stop the release", may, n))
	}
	for i, f := range p.Plan.Floors {
		flag := fmt.Sprintf("--floor %s=%s:%d", f.Label, f.Value, f.MinAvailable)
		switch {
		case p.extract.Floors[i].Count() == 0:
			bad = append(bad, fmt.Sprintf("%s: no robot has this label; there are %s", flag, v.Swarm().labelsInUse()))
		case f.MinAvailable == 0:
			bad = append(bad, flag+": keeps nobody in service")
		}
	}
	if len(bad) == 0 {
		return nil
	}
	return problem(api.Usage, "change the plan's flags", "the plan does not fit this swarm: %s", strings.Join(bad, "; "))
}

// checkSuccessor refuses a release that the swarm would refuse too, before anything is
// signed, and with what to do instead.
func checkSuccessor(ctx context.Context, v *Operator, p *Draft) error {
	to, from := p.Plan.Release, p.Plan.From
	if blocked, err := v.IsBlocked(ctx, to.Digest); err != nil {
		return err
	} else if blocked && !p.Plan.DespiteQuarantine {
		return problem(api.Refused, "build a better one: starling ship PATH --version V; to let this very one out again: --allow-blocked --reason TEXT",
			"%s %s failed here before and is blocked", p.Plan.Component, to.Version)
	}
	if !p.Release.MayReplace(from) {
		return problem(api.Refused, "roll out one of those first: starling rollout start "+p.Release.From[0],
			"%s %s replaces only %s, and %s is active", p.Plan.Component, to.Version, strings.Join(p.Release.From, ", "), from.Version)
	}
	if from.IsZero() || to.Counter > from.Counter {
		return nil
	}
	old, _, err := v.FetchRelease(ctx, from)
	if err != nil {
		return fmt.Errorf("%s is older than %s, which must say whether it may be gone back to: %w", to.Version, from.Version, err)
	}
	return checkFallback(old, p.Release)
}

// IsBlocked reports whether a release was rolled back. The status lists only the newest such
// releases, so it also searches the node's history.
func (v *Operator) IsBlocked(ctx context.Context, d manifest.Digest) (bool, error) {
	if slices.ContainsFunc(v.Status.Quarantine, func(q node.ReleaseName) bool { return q.Digest == d }) {
		return true, nil
	}
	all, err := v.Client.Rollouts(ctx)
	if err != nil {
		return false, err
	}
	i := slices.IndexFunc(all.Rollouts, func(r node.RolloutView) bool { return r.Release.Digest == d }) // the newest first
	return i >= 0 && all.Rollouts[i].Status == order.Reverted.String(), nil
}

// checkFallback refuses a release that is older than the active one, if that does not
// list it.
func checkFallback(active, to *manifest.Release) error {
	if active.MayFallBackTo(to.Ref()) {
		return nil
	}
	may := "lists none that it may go back to"
	if len(active.Fallbacks) > 0 {
		var names []string
		for _, f := range active.Fallbacks {
			names = append(names, f.Version)
		}
		may = "may go back only to " + strings.Join(names, ", ")
	}
	return problem(api.Refused, fmt.Sprintf("ship what %s holds under a new version: starling ship PATH --version V; and let the next release name what it may go back to: --fallback", to.Version),
		"%s %s is older than %s, which is active and %s", to.Component, to.Version, active.Version, may)
}

// transferFits refuses limits that this swarm's voters may not know.
func transferFits(v *Operator, p *rollout.Plan) error {
	if o := v.Status.Order; !p.Transfer.IsZero() && o != nil && o.Level < rollout.TransferLevel {
		return problem(api.Refused, "update all machines, and starling status says for whom the level waits; until then plan without --max-rate and --only-when, or set transfer in each robot's configuration",
			"limits for transfers need feature level %d, swarm %s is at %d: some of its machines may run an older starling", rollout.TransferLevel, v.Status.Swarm, o.Level)
	}
	return nil
}

// CheckLevel returns an error if the swarm's feature level is too low for a plan with this selection,
// or for one that watches metrics. Plan checks the same; call CheckLevel before a long build.
func (v *Operator) CheckLevel(s Selection, watchesMetrics bool) error {
	return cmp.Or(s.checkLevel(v.Status), metricsReadBy(watchesMetrics, v.Status))
}

// metricsReadBy refuses a plan with metrics where some machines may not be able to read it.
func metricsReadBy(watches bool, s *node.Status) error {
	if !watches || s.Order == nil || s.Order.Level >= rollout.MetricsLevel {
		return nil
	}
	return problem(api.Refused, UpgradeHint, "to watch metrics needs feature level %d, and the swarm is at %d", rollout.MetricsLevel, s.Order.Level)
}

// isAgent reports whether a release is one of Starling itself.
func isAgent(rel *manifest.Release) bool {
	return slices.ContainsFunc(rel.Variants, func(v manifest.Variant) bool { return v.Driver == manifest.AgentDriver })
}

// withAgents adds what robots do not report before its first rollout: who has said whether there is room for an agent
// has that component, and who is off may.
func (p *Draft) withAgents(all *node.Nodes) *node.Nodes {
	if !isAgent(p.Release) {
		return all
	}
	out := &node.Nodes{Nodes: slices.Clone(all.Nodes)}
	for i, n := range out.Nodes {
		if n.State != gossip.Alive.String() || slices.ContainsFunc(p.room.Robots, func(r node.RobotRoom) bool { return r.ID == n.ID }) {
			out.Nodes[i].Reports = append(slices.Clip(n.Reports), node.ReportView{Component: manifest.AgentComponent})
		}
	}
	return out
}

// mistakenAgent refuses other software as component agent, where that is Starling itself.
func (p *Draft) mistakenAgent(ctx context.Context, v *Operator, all *node.Nodes) error {
	if p.Release.Component != manifest.AgentComponent || isAgent(p.Release) {
		return nil
	}
	theirs := len(p.room.Robots) == 0 || slices.ContainsFunc(all.Nodes, func(n node.NodeView) bool {
		return slices.ContainsFunc(n.Reports, func(r node.ReportView) bool {
			return r.Component == manifest.AgentComponent && r.Running.Ref().Digest != robot.Packaged.Digest
		})
	})
	if active := v.Swarm().Active(manifest.AgentComponent); !active.IsZero() {
		rel, _, err := v.FetchRelease(ctx, active)
		if err != nil && ctx.Err() != nil {
			return err
		}
		theirs = err != nil || !isAgent(rel) // robots refuse it too
	}
	if theirs {
		return nil
	}
	return problem(api.Refused, "name a file such as starling_1.1.0_arm64.deb; for your own software another --component", "component agent is Starling itself, and this is neither a package of Starling nor a starlingd")
}
