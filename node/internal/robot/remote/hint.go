package remote

import (
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/robot/component"
)

// hintFor returns the next step after a refusal. start is the command that starts the program.
func hintFor(refusal component.Refusal, robot, start string) string {
	switch refusal {
	case component.ErrStoppedLocally:
		return "only a person at the robot can start it again, with: sudo starling program start"
	case component.ErrStoppedRemotely:
		return start
	case component.ErrSwitching:
		return "try again when the update has finished; to cancel the update, run: starling rollback"
	case component.ErrLocked:
		return "try again when the robot has released its update lock"
	case component.ErrNoPermit:
		return "try again when the robot permits updates; if its program hangs, run on the robot: sudo starling program restart"
	case component.ErrHook:
		return "starling logs " + robot
	}
	return "starling node show " + robot
}

// deriveHint returns the next step after a robot's receipt for the command c. Operators copy hints
// into their shells, so the hint in the receipt only selects one of this node's own texts.
func deriveHint(c *control.Command, robot string, r *control.Receipt) string {
	sole := r.Next == model.StartCommand(robot, c.Component, true)
	start := model.StartCommand(robot, c.Component, sole)
	switch {
	case r.Outcome == control.Failed:
		return "starling logs " + robot
	case r.Outcome == control.Done && c.Action == control.Stop:
		return start
	case r.Outcome == control.Done:
		return ""
	}
	for _, refusal := range []component.Refusal{
		component.ErrStoppedLocally, component.ErrStoppedRemotely, component.ErrSwitching, component.ErrLocked, component.ErrNoPermit, component.ErrHook,
	} {
		if hint := hintFor(refusal, robot, start); hint == r.Next {
			return hint
		}
	}
	return hintFor("", robot, start)
}
