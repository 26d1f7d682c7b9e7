package model

import (
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/node/update"
)

// FixHint returns the next step after a release of the component has turned out to be bad.
func FixHint(component string) string {
	if component == fleetconfig.Component {
		return "correct the source file of the settings; if it then differs from the active version, run: starling config apply"
	}
	return "ship a fix: starling ship PATH --version V"
}

// Describe names a release of the component in a sentence. A version of the settings is a small
// number, which needs a noun.
func (r *ReleaseName) Describe(component string) string {
	if component == fleetconfig.Component && r != nil && r.Digest != update.Packaged.Digest {
		return fleetconfig.DescribeVersion(r.String())
	}
	return r.String()
}

// describeSettings is describeProgram for the fleet configuration.
func describeSettings(applied *ReleaseName, stale bool) string {
	what := "no settings"
	if applied != nil && applied.Digest != update.Packaged.Digest {
		what = fleetconfig.DescribeVersion(applied.String())
	}
	if stale {
		return "had " + what + " at its last report"
	}
	return "has " + what
}
