package model

import "github.com/starling-swarm/starling/artifacts/fleetconfig"

// VariablesSchema is the schema of Variables.
const VariablesSchema = "starling.variables/v1"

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

// A ConfigReview compares the active fleet configuration with the swarm's current robots.
type ConfigReview struct {
	Version  string
	Err      error // why the version cannot be read; the other fields are empty then
	Stale    []fleetconfig.StaleSecret
	Outdated []string // see fleetconfig.Document.Outdated
}
