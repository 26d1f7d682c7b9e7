package model

import (
	"regexp"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
)

var (
	// stopReason matches the reason for a manual stop, as in "stopped by hand: systemctl start nav".
	// The groups are how the program was stopped, and the command that ends the stop.
	stopReason = regexp.MustCompile(`(?s)^((?:stopped )?(?:by hand|remotely by [\w.@-]+)): ((?:starling program|systemctl) start.*)`)
	// unitCommand matches a command that only starts one systemd unit.
	unitCommand = regexp.MustCompile(`^systemctl start \w[\w.@:-]*$`)
)

const startProgram = "starling program start"

// StartCommand returns the command with which an operator starts a program of a robot. The parameter
// sole is true if the robot has no other program.
func StartCommand(robot, component string, sole bool) string {
	if sole {
		return startProgram + " " + robot
	}
	return startProgram + " " + robot + " --component " + component
}

// DeriveStopCommand replaces the command in a robot's reason for a manual stop. Operators copy that
// command into their shells, so the robot's text only selects among commands that start the reported
// component on that robot. Other texts are returned unchanged.
func DeriveStopCommand(reason, robot, component string) string {
	m := stopReason.FindStringSubmatch(reason)
	if m == nil {
		return reason
	}
	switch how, command := m[1], m[2]; {
	case component == fleetconfig.Component: // the report on the program has the command
		return how
	case !strings.HasSuffix(how, "by hand"):
		return how + ": " + StartCommand(robot, component, command == StartCommand(robot, component, true))
	case command == startProgram || unitCommand.MatchString(command): // only the robot knows its unit
		return reason
	default:
		return how + ": " + startProgram + " " + component
	}
}

// DescribeStop rewords the reason for a manual stop for a reader who is not at the robot. Other texts
// are returned unchanged. A reason from another member must have passed DeriveStopCommand.
func DescribeStop(reason string) string {
	switch m := stopReason.FindStringSubmatch(reason); {
	case m == nil:
		return reason
	case strings.HasSuffix(m[1], "by hand"):
		return m[1] + "; to start it, run on the robot: sudo " + m[2]
	default:
		return m[1] + "; to start it, run: " + m[2]
	}
}
