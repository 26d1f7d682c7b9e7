package model

import (
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/node/update"
)

// FixHint returns the next step after a release of the component has turned out to be bad.
func FixHint(component string) string {
	if component == fleetconfig.Component {
		return "correct the settings: starling config apply"
	}
	return "ship a fix: starling ship PATH --version V"
}

// describeSettings is describeProgram for the fleet configuration.
func describeSettings(applied *ReleaseName, stale bool) string {
	what := "no settings"
	if applied != nil && applied.Digest != update.Packaged.Digest {
		what = "settings version " + applied.String()
	}
	if stale {
		return "had " + what + " at its last report"
	}
	return "has " + what
}
