package legacy

import (
	"cmp"
	"regexp"

	"github.com/starling-swarm/starling/artifacts/cause"
)

// CommandRefusedFormat is the text of a robot's signed receipt for a refused command. It takes the
// robot, the action, the component and the reason. Receipts have no other field for the reason.
const CommandRefusedFormat = "%s refused to %s %s: %v"

var commandRefused = regexp.MustCompile(`^\S+ refused to \S+ \S+: `)

// CommandRefusedReason returns the reason in a text of CommandRefusedFormat.
func CommandRefusedReason(text string) string { return commandRefused.ReplaceAllString(text, "") }

// commandHints returns the hints in the receipts of refused commands. A released operator's node
// recognizes a refusal by its hint.
func commandHints(robot, start string) map[cause.Code]string {
	return map[cause.Code]string{
		cause.CommandAfterLocalStop:  "only a person at the robot can start it again, with: sudo starling program start",
		cause.CommandAfterRemoteStop: start,
		cause.CommandDuringUpdate:    "try again when the update has finished; to cancel the update, run: starling rollback",
		cause.CommandLocked:          "try again when the robot has released its update lock",
		cause.CommandNotPermitted:    "try again when the robot permits updates; if its program hangs, run on the robot: sudo starling program restart",
		cause.CommandRefusedByHook:   "starling logs " + robot,
	}
}

// CommandHint returns the next step after a robot has refused a command. start is the command that
// starts its program.
func CommandHint(code cause.Code, robot, start string) string {
	return cmp.Or(commandHints(robot, start)[code], "starling node show "+robot)
}

// CommandRefusal returns the cause behind the hint in a released robot's receipt, and whether the robot
// has only one component. start returns the command that starts the program in either case.
func CommandRefusal(hint, robot string, start func(sole bool) string) (_ cause.Code, sole bool) {
	sole = hint == start(true)
	for code, text := range commandHints(robot, start(sole)) {
		if text == hint {
			return code, sole
		}
	}
	return cause.Other, sole
}
