package install

import "github.com/starling-swarm/starling/node/update"

// A RobotConfig holds what the swarm passes to a program: the robot's identity, and the program's
// values from the fleet configuration. Drivers must not modify it.
type RobotConfig struct {
	// Robot, Swarm and Labels identify the robot. They are empty if they cannot be read.
	Robot, Swarm string
	Labels       map[string]string
	// Values are environment variables. They override the release's variables, and the robot's own
	// variables override them. References to other variables are not expanded.
	Values map[string]string
	// Secrets lists the names in Values whose values must not be logged, or be readable by other users.
	Secrets []string
}

// A Configurable driver reports the other sources of its payload's variables. The node uses them to
// show where each value comes from, and to avoid restarts that would change nothing.
type Configurable interface {
	// Variables returns the variables of the release in a slot, and the robot's own variables. It may
	// be called from any goroutine.
	Variables(s update.Slot) (release, robot map[string]string, err error)
}
