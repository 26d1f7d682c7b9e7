package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// DescribeNeed formats a dependency, such as "models 2.1". It shows the counter instead of the
// version if t is nil or does not list the release.
func DescribeNeed(t *trust.Set, n manifest.Need) string {
	if version := needVersion(t, n); version != "" {
		return n.Component + " " + version
	}
	return fmt.Sprintf("%s with release counter %d", n.Component, n.Counter)
}

func needVersion(t *trust.Set, n manifest.Need) string {
	if t != nil {
		for _, l := range t.Releases() {
			if l.Component == n.Component && l.Ref.Counter == n.Counter {
				return l.Ref.Version
			}
		}
	}
	return ""
}

// CheckNeeds returns an error if a release has dependencies and some members may be too old to read
// such a release. The parameter needs is the number of dependencies. Before the swarm is
// bootstrapped, CheckNeeds uses the lowest feature level among the members.
func (v *Operator) CheckNeeds(ctx context.Context, needs int) error {
	if needs == 0 {
		return nil
	}
	s, level := v.Status, uint(feature.Dependencies)
	if s.Order != nil {
		level = s.Order.Level
	} else {
		all, err := v.Client.Nodes(ctx)
		if err != nil {
			return err
		}
		for _, w := range all.Nodes {
			if w.Level > 0 {
				level = min(level, w.Level)
			}
		}
	}
	if level >= feature.Dependencies {
		return nil
	}
	return problem(api.Refused, "ship the required component first and omit --needs, or "+UpgradeHint,
		"--needs requires feature level %d, but swarm %s is at level %d: some members may run an older version of Starling", feature.Dependencies, s.Swarm, level)
}

// An unmetNeed is a dependency of a release, with the robots that do not currently satisfy it. The
// release's own component is treated as a dependency too, which any installed release of that
// component satisfies.
type unmetNeed struct {
	need    manifest.Need
	old     []string // robots that run an older release, as the swarm does
	behind  []string // robots that run an older release, but will catch up with the swarm
	without []string // robots that do not have the component
	full    bool     // one of those may have it, beyond the limit of components that are reported
	agent   bool     // the release updates Starling itself
	config  bool     // the release holds the fleet configuration
	adds    bool     // the release adds its component
}

// unmetNeeds returns the dependencies of rel that some robots do not satisfy. The second result is
// the set of those robots. The third result is the subset that needs another rollout or manual
// intervention. A dependency counts as met if the rollout carries it as its settings, or waits for it.
func unmetNeeds(v *Operator, rel *manifest.Release, all *node.Nodes, settings manifest.Ref) (out []unmetNeed, lack, stuck member.Set) {
	for _, n := range append([]manifest.Need{{Component: rel.Component}}, rel.Needs...) {
		s := unmetNeed{need: n, agent: isAgent(rel), config: fleetconfig.IsRelease(rel), adds: rel.Adds()}
		r := v.Swarm().OpenRollout(n.Component)
		if n.Component == fleetconfig.Component {
			r = v.Swarm().SettingsRollout()
		}
		awaited := v.Swarm().awaits(n, r)
		if n.Component == fleetconfig.Component && n.Counter > 0 && (awaited || settings.Counter >= n.Counter) {
			continue // robots do not report this component before they have settings
		}
		on := v.Swarm().Active(n.Component).Counter >= n.Counter || r != nil && r.Release.Counter >= n.Counter // the needed release is active or is being rolled out
		for i := range all.Nodes {
			w := &all.Nodes[i]
			if w.RoleValue() != member.Robot || w.Revoked || rel.For(w.Labels) == nil {
				continue
			}
			at := slices.IndexFunc(w.Reports, func(r node.ReportView) bool { return r.Component == n.Component })
			unknown := w.NoComponents || w.AwaitsReport(n.Component)
			var list *[]string
			switch {
			case unknown && on: // assume that the robot follows the swarm
				continue
			case !unknown && at < 0:
				list, s.full = &s.without, s.full || len(w.Reports) >= member.MaxComponents
			case n.Component == rel.Component, awaited, at >= 0 && w.Reports[at].Running != nil && w.Reports[at].Running.Counter >= n.Counter:
				continue
			case on:
				list = &s.behind
			default:
				list = &s.old
			}
			*list = append(*list, string(w.ID))
			if lack = lack.With(int(w.Index)); list != &s.behind {
				stuck = stuck.With(int(w.Index))
			}
		}
		if len(s.old)+len(s.behind)+len(s.without) > 0 {
			out = append(out, s)
		}
	}
	return out, lack, stuck
}

// awaits reports whether a rollout that starts now waits for the open rollout r, which may be nil, to
// deliver a dependency.
func (s Swarm) awaits(n manifest.Need, r *node.RolloutView) bool {
	return r != nil && s.Status.Order.Level >= feature.AwaitDependencies && r.StatusValue() != order.RollingOff &&
		s.Active(n.Component).Counter < n.Counter && n.Counter <= r.Release.Counter
}

// restrictToRobots limits each unmet dependency to the given robots, and drops the entries that
// have no robots left.
func restrictToRobots(lacks []unmetNeed, robots []string) (out []unmetNeed) {
	other := func(id string) bool { return !slices.Contains(robots, id) }
	for _, s := range lacks {
		s.old, s.behind, s.without = slices.DeleteFunc(s.old, other), slices.DeleteFunc(s.behind, other), slices.DeleteFunc(s.without, other)
		if len(s.old)+len(s.behind)+len(s.without) > 0 {
			out = append(out, s)
		}
	}
	return out
}

// warnings returns messages that name the robots that cannot update, and the remedy.
func (s *unmetNeed) warnings(v *Operator, rel *manifest.Release) (out []string) {
	what, who := DescribeNeed(v.Trust, s.need), func(list []string) string { return human.JoinFirst(list, 8, " ") }
	if s.need.Component == rel.Component && s.config {
		return []string{fmt.Sprintf("these robots did not confirm that their version of Starling supports settings, and defer the change until it does: %s; %s", who(s.without), s.remedy(v))}
	}
	if s.need.Component == rel.Component {
		return []string{fmt.Sprintf("component %s is not configured on %s, which will delay the rollout; exclude these robots (--only, or variants), or %s", rel.Component, who(s.without), s.remedy(v))}
	}
	if len(s.old) > 0 {
		out = append(out, fmt.Sprintf("%s %s needs %s, and will not be installed on %s until that dependency is met; %s", rel.Component, rel.Version, what, who(s.old), s.remedy(v)))
	}
	if len(s.behind) > 0 {
		out = append(out, fmt.Sprintf("%s %s needs %s, and will not be installed on %s until that dependency has been updated there", rel.Component, rel.Version, what, who(s.behind)))
	}
	if len(s.without) > 0 {
		out = append(out, fmt.Sprintf("%s %s needs %s, and cannot run on %s, where component %s is not configured", rel.Component, rel.Version, what, who(s.without), s.need.Component))
	}
	return out
}

// remedy returns a hint on how to satisfy the dependency.
func (s *unmetNeed) remedy(v *Operator) string {
	if s.need.Counter == 0 && s.config {
		return "update Starling on the robots: starling ship --component agent FILE.deb --version V"
	}
	if s.need.Counter == 0 && s.agent {
		return "install the Starling package on each robot and run it as a systemd service: sudo starling join FILE --service"
	}
	if s.need.Counter == 0 && s.full {
		return fmt.Sprintf("reduce the components in robot.yaml: a robot supports at most %d components, including its settings and Starling itself", member.MaxComponents)
	}
	if s.need.Counter == 0 && s.adds {
		return "update Starling on these robots; if their robot.yaml sets fixed_components, add the component there"
	}
	if s.need.Counter == 0 {
		return "add the component to the robots: build or ship the release with --add"
	}
	if version := needVersion(v.Trust, s.need); version != "" {
		return fmt.Sprintf("roll out %s first: starling rollout start %s/%s", s.need.Component, s.need.Component, version)
	}
	return fmt.Sprintf("ship %s first: starling ship PATH --component %s --version V", s.need.Component, s.need.Component)
}

// checkNeedsDelivered rejects a plan while another rollout is still delivering a dependency to some
// of the plan's robots. The plan's stages would complete without those robots, which would then
// update unmonitored. From rollout.IntermittentLevel on, the rollout waits instead.
func checkNeedsDelivered(v *Operator, p *Draft) error {
	for _, s := range p.unmet {
		r := v.Swarm().OpenRollout(s.need.Component)
		if r == nil || len(s.behind) == 0 || v.Swarm().Active(s.need.Component).Counter >= s.need.Counter {
			continue
		}
		return problem(api.Refused, fmt.Sprintf("use --only to select robots that have the dependency, or try again after: starling rollout wait %d", r.ID),
			"%s %s needs %s, which rollout %d has not installed on %s yet", p.Release.Component, p.Release.Version, DescribeNeed(v.Trust, s.need), r.ID, human.JoinFirst(s.behind, 8, " "))
	}
	return nil
}

// checkNeedsSatisfiable rejects a plan if all its robots lack a dependency that they will not
// receive automatically.
func checkNeedsSatisfiable(v *Operator, p *Draft) error {
	robots := participants(p.Preview)
	if robots.Count() == 0 || robots.Minus(p.stuck).Count() > 0 || len(p.unmet) == 0 {
		return nil
	}
	var why []string
	for _, s := range p.unmet {
		who := human.JoinFirst(slices.Sorted(slices.Values(slices.Concat(s.old, s.behind, s.without))), 8, " ")
		if s.config {
			why = append(why, fmt.Sprintf("the version of Starling on %s does not support settings", who))
			continue
		}
		if s.need.Component == p.Release.Component {
			why = append(why, fmt.Sprintf("component %s is not configured on %s", s.need.Component, who))
			continue
		}
		why = append(why, fmt.Sprintf("the release needs %s, which is missing on %s", DescribeNeed(v.Trust, s.need), who))
	}
	return problem(api.Refused, p.unmet[0].remedy(v), "no robot can install %s %s now: %s", p.Release.Component, p.Release.Version, strings.Join(why, ", and "))
}

// dependentTimeout limits the wait for one release's dependencies, because a rollback is urgent.
const dependentTimeout = 3 * time.Second

// breaks reports whether the release r of another component needs a release that b removes. It
// returns false if r is nil or cannot be read.
func (b rollback) breaks(ctx context.Context, v *Operator, r *node.ReleaseName) bool {
	if r == nil || v.Trust == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, dependentTimeout)
	defer cancel()
	rel, _, err := v.FetchRelease(ctx, r.Ref())
	return err == nil && slices.ContainsFunc(rel.Needs, func(n manifest.Need) bool {
		return n.Component == b.component && b.to.Counter < n.Counter && n.Counter <= b.from.Counter
	})
}

// checkDependents refuses a rollback that would leave a release of another component without a
// dependency, and names the command to run first. The voters enforce this too, but only for
// releases that were rolled out at feature level 5 or above in the current generation.
func (v *Operator) checkDependents(ctx context.Context, b rollback) error {
	if v.Status.Order == nil || v.Status.Order.Level < feature.Dependencies {
		return nil
	}
	refuse := func(component string, r *node.ReleaseName, next string) error {
		return problem(api.Refused, next, "cannot roll back %s %s: %s %s depends on it", b.component, b.from.Version, component, r.Version)
	}
	const first = "roll back the dependent release first, then repeat this command: starling rollback "
	for _, r := range v.Status.Open() {
		if r.Component != b.component && r.StatusValue() != order.RollingOff && r.Code() != cause.RolloutAwaitsNeed && b.breaks(ctx, v, &r.Release) {
			return refuse(r.Component, &r.Release, fmt.Sprint(first, r.ID))
		}
	}
	for _, c := range v.Status.Components {
		switch {
		case c.Name == b.component || !b.breaks(ctx, v, c.Active):
		case c.Previous == nil || b.breaks(ctx, v, c.Previous):
			return refuse(c.Name, c.Active, fmt.Sprintf("%s has no earlier release without this dependency; ship a fixed release instead: starling ship PATH --component %s --version V", c.Name, b.component))
		default:
			return refuse(c.Name, c.Active, fmt.Sprintf("%s--to %s/%s", first, c.Name, c.Previous.Version))
		}
	}
	if len(v.Status.Components) < 2 {
		return nil
	}
	all, err := v.Client.Nodes(ctx)
	if err != nil {
		return err
	}
	for _, c := range v.Status.Components {
		if c.Name == b.component || c.Active == nil || v.Swarm().OpenRollout(c.Name) != nil {
			continue
		}
		kept := cmp.Or(aboveActive(all, c.Name, c.Active.Ref())...) // from a partial, replaced or expired rollout
		if r := (&node.ReleaseName{Version: kept.Version, Counter: kept.Counter, Digest: kept.Digest}); !kept.IsZero() && !v.Swarm().isBlocked(kept.Digest) && b.breaks(ctx, v, r) {
			return refuse(c.Name, r, fmt.Sprintf("%s--to %s/%s", first, c.Name, c.Active.Version))
		}
	}
	return nil
}
