package model

import (
	"regexp"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
)

// unitCommand matches a command that only starts one systemd unit.
var unitCommand = regexp.MustCompile(`^systemctl start \w[\w.@:-]*$`)

const startProgram = "starling program start"

// StartCommand returns the command with which an operator starts a program of a robot. The parameter
// sole is true if the robot has no other program.
func StartCommand(robot, component string, sole bool) string {
	if sole {
		return startProgram + " " + robot
	}
	return startProgram + " " + robot + " --component " + component
}

// DeriveStopCommand replaces the command in a cause that a robot has reported. Operators copy that
// command into their shells, so the robot's text only selects among commands that start the reported
// component on that robot.
func DeriveStopCommand(c cause.Cause, robot, component string) cause.Cause {
	switch {
	case c.Command == "":
		return c
	case component == fleetconfig.Component: // the report on the program has the command
		c.Command = ""
	case c.Code == cause.StoppedRemotely:
		c.Command = StartCommand(robot, component, c.Command == StartCommand(robot, component, true))
	case c.Shortened || c.Command != startProgram && !unitCommand.MatchString(c.Command): // only the robot knows its unit
		c.Command = startProgram + " " + component
	}
	c.Shortened = false
	return c
}

// DescribeStop returns the words after "stopped" for a manual stop, for a reader who is not at the
// robot. A cause from another member must have passed DeriveStopCommand.
func DescribeStop(c cause.Cause) string {
	how, run := "remotely "+c.Detail, "run: "
	if c.Code == cause.StoppedLocally {
		how, run = human.WithCause("by hand", c.Detail), "run on the robot: sudo "
	}
	if c.Command == "" {
		return how
	}
	return how + "; to start it, " + run + c.Command
}
