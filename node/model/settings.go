package model

import (
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/node/update"
)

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

// Variables lists the variables of a robot's programs and their sources, as the robot reports them.
type Variables struct {
	Schema string `json:"schema"`
	Node   string `json:"node"`
	// Version is the version of the fleet configuration that the robot has. It is empty if it has none.
	Version  string             `json:"version"`
	Programs []ProgramVariables `json:"programs"`
}

// ProgramVariables lists the variables of one component's program. Values are escaped for display, and
// long values are shortened.
type ProgramVariables struct {
	Component string                 `cbor:"0,keyasint" json:"component"`
	Variables []fleetconfig.Variable `cbor:"1,keyasint" json:"variables"` // sorted by name
	// Notes explain why the list is incomplete, or why the program does not use these values yet.
	Notes []string `cbor:"2,keyasint" json:"notes"`
}
