package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// SettingsRollout returns the open rollout that installs settings, as [node.RolloutView.OfSettings]
// describes it, or nil.
func (s Swarm) SettingsRollout() *node.RolloutView {
	for _, r := range s.Status.Open() {
		if r = r.OfSettings(); r != nil {
			return r
		}
	}
	return nil
}

// SettingsRollouts is like [Swarm.SettingsRollout], for all rollouts that the node knows, newest first.
func (v *Operator) SettingsRollouts(ctx context.Context) (out []node.RolloutView, err error) {
	all, err := v.Client.Rollouts(ctx)
	if err != nil {
		return nil, err
	}
	for i := range all.Rollouts {
		if r := all.Rollouts[i].OfSettings(); r != nil {
			out = append(out, *r)
		}
	}
	return out, nil
}

// CheckCanCarry returns an error if a rollout of the component with this selection cannot include
// settings. [Operator.Plan] makes the same check; call CheckCanCarry to fail early, before a long build.
func (s Swarm) CheckCanCarry(component string, selection Selection) error {
	const separately = "apply the settings first (starling config apply), then ship without --with-config"
	switch o := s.Status.Order; {
	case component == fleetconfig.Component || component == manifest.AgentComponent:
		return problem(api.Usage, separately, "--with-config is only for the releases of programs, not for component %s", component)
	case !selection.Only.IsZero():
		return problem(api.Usage, "remove --only; to try the release on some robots first, name them with --canary",
			"a rollout that includes settings cannot be limited with --only, because every robot gets each version of the settings")
	case o == nil:
		return problem(api.Refused, "run starling bootstrap, then run this command again", "--with-config needs a bootstrapped swarm")
	case o.Level < feature.CarriedSettings:
		return problem(api.Refused, separately+", with settings that suit both releases; or "+UpgradeHint,
			"--with-config requires feature level %d, but the swarm is at level %d", feature.CarriedSettings, o.Level)
	}
	if r, own := s.SettingsRollout(), s.OpenRollout(component); r != nil && (own == nil || own.ID != r.ID) {
		return problem(api.Refused, fmt.Sprintf("roll it back with starling rollback %d, or wait for it to end: starling rollout wait %[1]d", r.ID),
			"rollout %d is installing %s, and only one rollout at a time can change the settings", r.ID, fleetconfig.DescribeVersion(r.Release.Version))
	}
	return nil
}

// carry sets the plan's settings, given its From. A plan that replaces a rollout takes over that rollout's
// settings unless the selection has others, because some robots have them already.
func (p *Planner) carry(plan *rollout.Plan) error {
	settings, from := cmp.Or(p.Selection.Settings, plan.Settings), p.Swarm.Active(fleetconfig.Component)
	if open := p.Swarm.OpenRollout(plan.Component); (p.Selection.Replace || plan.Choice.Replaces != 0) && open != nil && open.Settings != nil {
		if plan.From == open.Release.Ref() { // they become active
			from = open.Settings.Ref()
		} else if settings.IsZero() {
			settings = open.Settings.Ref()
		}
	}
	if settings.IsZero() || settings == from {
		plan.IncludeSettings(manifest.Ref{}, manifest.Ref{})
		return nil
	}
	plan.IncludeSettings(settings, from)
	return p.Swarm.CheckCanCarry(plan.Component, p.Selection)
}

// settingsRolloutWarning returns a warning if the release may overtake settings that are still rolling
// out, or "".
func (p *Draft) settingsRolloutWarning(v *Operator) string {
	r := v.Swarm().SettingsRollout()
	if r == nil || r.StatusValue() == order.RollingOff || r.ID == p.Plan.Choice.Replaces || isAgent(p.Release) || fleetconfig.IsRelease(p.Release) ||
		slices.ContainsFunc(p.Release.Needs, func(n manifest.Need) bool {
			return n.Component == fleetconfig.Component && n.Counter >= r.Release.Counter
		}) {
		return ""
	}
	return fmt.Sprintf("%s is still rolling out (rollout %d), so some robots may get this release first; if the release needs those settings, build it with --needs %s/%s",
		fleetconfig.DescribeVersion(r.Release.Version), r.ID, fleetconfig.Component, r.Release.Version)
}

// carriedSettings returns the settings that the rollback b takes along, newest first, and the settings
// that are active afterwards. It warns if later settings keep them in place.
func (v *Operator) carriedSettings(ctx context.Context, b rollback) (settings []manifest.Ref, to manifest.Ref, err error) {
	config := v.Swarm().componentNamed(fleetconfig.Component)
	if config.Name == "" {
		return nil, to, nil
	}
	all, err := v.Client.Rollouts(ctx)
	if err != nil {
		return nil, to, err
	}
	active := config.Active.Ref()
	to = active
	for _, r := range all.Rollouts {
		l, _ := v.Trust.ReleaseByDigest(r.Release.Digest)
		s := r.Settings.Ref()
		switch {
		case s.IsZero() || r.Component != b.component || l.Ref.Counter <= b.to.Counter || v.Swarm().isBlocked(s.Digest) || v.Swarm().isBlocked(l.Ref.Digest) || slices.Contains(settings, s):
		case s.Counter >= active.Counter && len(settings) < rollout.MaxWithdrawn:
			if settings = append(settings, s); s == active {
				to = config.Previous.Ref()
			}
		case len(settings) == 0 && r.StatusValue() == order.Finished:
			v.warn("%s was rolled out, but the later %s stays active. If %s cannot run with it, robots stay on %s; in that case, restore the earlier values and run: starling config apply",
				r.Subject(), fleetconfig.DescribeVersion(active.Version), b.to.Version, b.from.Version)
			return nil, to, nil
		}
	}
	return settings, to, nil
}

// checkRestoredSettings returns an error if the rollback b must not make the given settings active.
func (v *Operator) checkRestoredSettings(b rollback, restored manifest.Ref) error {
	if v.Trust.Withdrawn(restored.Digest) || !restored.IsZero() && v.Swarm().isBlocked(restored.Digest) {
		return problem(api.Refused, fmt.Sprintf("apply settings that suit both releases (starling config apply), then run: starling rollback --to %s/%s", b.component, b.to.Version),
			"cannot roll back: the rollback would restore %s, which is withdrawn or blocked", fleetconfig.DescribeVersion(restored.Version))
	}
	if r := v.Swarm().SettingsRollout(); r != nil && v.Status.Quorum.OK {
		return problem(api.Refused, fmt.Sprintf("starling rollback %d", r.ID), "this would also roll back settings that rollout %d builds on; roll back rollout %[1]d first", r.ID)
	}
	return nil
}
