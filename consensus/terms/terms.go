// Package terms holds the display names of the states of rollouts and updates. Each function takes
// a state's JSON value, and returns an unknown value unchanged, because a newer build may send it.
package terms

import (
	"cmp"
	"fmt"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// The display names that differ from the JSON values.
var (
	statuses = map[string]string{
		order.Running.String():    "in progress",
		order.RollingOff.String(): "rolling back",
		order.Finished.String():   "completed",
		order.Reverted.String():   "rolled back",
		order.Superseded.String(): "replaced",
	}
	stages = map[string]string{
		order.Verify.String(): "preparation",
		order.Sim.String():    "simulation",
		order.HIL.String():    "bench test",
		order.Soak.String():   "final soak",
	}
	phases = map[string]string{
		member.Fetching.String():  "downloading",
		member.Fetched.String():   "downloaded",
		member.Staged.String():    "ready",
		member.Armed.String():     "preparing to activate",
		member.Trial.String():     "on trial",
		member.Reverting.String(): "rolling back",
		member.Reverted.String():  "rolled back",
	}
)

// Status returns the display name of a rollout's status.
func Status(status string) string { return cmp.Or(statuses[status], status) }

// Stage returns the display name of a rollout's stage. wave is 0 if it is unknown.
func Stage(stage string, wave uint8) string {
	if stage == order.Wave.String() && wave > 0 {
		return fmt.Sprintf("wave %d", wave)
	}
	return cmp.Or(stages[stage], stage)
}

// StatusIn combines a status with the display name of a stage, as in "held in wave 1".
func StatusIn(status, stage string) string {
	if status == order.Running.String() {
		return "running in " + stage
	}
	return Status(status) + " in " + stage
}

// Phase returns the display name of a phase of a robot's update.
func Phase(phase string) string { return cmp.Or(phases[phase], phase) }

// A state is an enumeration whose String method returns its JSON value.
type state interface {
	~uint8
	fmt.Stringer
}

// maxStates bounds the values of every state.
const maxStates = 16

// Parse returns the state with the given JSON value. For an unknown value, it returns a state that
// equals none of the type's constants.
func Parse[S state](value string) S {
	for s := range S(maxStates) {
		if s.String() == value {
			return s
		}
	}
	return maxStates
}
