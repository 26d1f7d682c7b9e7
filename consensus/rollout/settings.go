package rollout

import (
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// IncludeSettings makes the rollout carry a release of the fleet configuration, and updates the plan's
// Format to match. The argument from is the active release of the fleet configuration, or zero.
func (p *Plan) IncludeSettings(settings, from manifest.Ref) {
	p.Settings, p.SettingsFrom = settings, from
	p.Format = p.minFormat()
}

// checkSettings reports each problem with the plan's settings by calling the function bad.
func (p *Plan) checkSettings(bad func(string, ...any)) {
	switch {
	case p.Settings == manifest.Ref{} && p.SettingsFrom == manifest.Ref{}:
	case p.Settings.IsZero() || !manifest.ValidVersion(p.Settings.Version) || p.Settings.Counter == 0:
		bad("no release of the settings is named")
	case p.Component == fleetconfig.Component || p.Component == manifest.AgentComponent:
		bad("a rollout of %s cannot include settings", p.Component)
	case len(p.Choice.Only) > 0:
		bad("a rollout that is limited to some robots cannot include settings")
	case p.isDowngrade():
		bad("a rollout of an older release cannot include settings")
	case p.Settings.Counter <= p.SettingsFrom.Counter:
		bad("the settings %s are not newer than the active settings %s", p.Settings, p.SettingsFrom)
	}
}
