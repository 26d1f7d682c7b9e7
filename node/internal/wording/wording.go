// Package wording holds the hints and phrases that several parts of a node show to users.
package wording

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
)

// StartOperatorHint is the next step for a machine that cannot join because the operator's node is offline.
const StartOperatorHint = "switch on the operator's laptop, connect it to the network, and run there: starling agent; if it is running, run there: starling doctor"

// ChooseVotersHint is the next step that restores a quorum without the offline voters.
const ChooseVotersHint = "to continue without the offline voters, run on the operator's laptop: starling voters set laptop (or name members that are online)"

// DescribeBootstrap describes the start of a generation for users.
func DescribeBootstrap(generation uint32) string {
	if generation == 1 {
		return "the swarm was bootstrapped"
	}
	return fmt.Sprintf("the swarm was re-bootstrapped (generation %d)", generation)
}

// DescribeLostRelays is like the method of NodeView.
func DescribeLostRelays(relays []member.ID) string {
	switch len(relays) {
	case 0:
		return ""
	case 1:
		return "relay " + JoinRelays(relays) + " is offline"
	}
	return "relays " + JoinRelays(relays) + " are offline"
}

// JoinRelays lists the relays of one member, as in "base and r2".
func JoinRelays(relays []member.ID) string {
	return strings.Join(lists.Strings(relays), " and ")
}

// MaxNamed is the maximum number of robots that one message lists by name.
const MaxNamed = 8

// FormerName returns the new name for the roster entry of a computer that was replaced. The name is
// id, shortened if necessary, followed by ".old". It is short enough that a number can be appended,
// which is done if the same member is replaced more than once.
func FormerName(id member.ID) string { return human.Clip(string(id), 23) + ".old" }

// unitCommand matches a command that only starts one systemd unit.
var unitCommand = regexp.MustCompile(`^systemctl start \w[\w.@:-]*$`)

const startProgram = "starling program start"

// StartCommand returns the command with which an operator starts a program of a robot. The parameter
// sole is true if the robot has no other program.
func StartCommand(robot, component string, sole bool) string {
	return RobotCommand("program start", robot, component, sole)
}

// RobotCommand returns a command that an operator runs for a component of the named robots. sole means
// that they have no other component.
func RobotCommand(command, robots, component string, sole bool) string {
	if sole {
		return "starling " + command + " " + robots
	}
	return "starling " + command + " " + robots + " --component " + component
}

// PermitHint returns the next step for robots whose program cannot permit updates; see RobotCommand.
func PermitHint(robots, component string, sole bool) string {
	return "make sure that an interruption is safe, and run on an operator's laptop: " + RobotCommand("lock permit", robots, component, sole) + " --reason TEXT"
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

// FixHint returns the next step after a release of the component has turned out to be bad.
func FixHint(component string) string {
	if component == fleetconfig.Component {
		return "correct the source file of the settings; if it then differs from the active version, run: starling config apply"
	}
	return "ship a fix: starling ship PATH --version V"
}

// DescribeOutdated states the age of the knowledge of a node that reaches no member.
func DescribeOutdated(since, now time.Time) string {
	return fmt.Sprintf("no member is reachable, so this node knows of no changes after %s (%s ago); to catch up, switch on a robot that was on recently",
		since.Local().Format("2006-01-02 15:04"), human.FormatAge(max(now.Unix()-since.Unix(), 0)))
}

// JoinIDs lists at most MaxNamed members.
func JoinIDs(ids []member.ID) string {
	return human.JoinFirst(lists.Strings(ids), MaxNamed, ", ")
}

// RejoinHint returns the next step for a machine that was revoked.
func RejoinHint(operator bool) string {
	if operator {
		return "ask another operator for a new invite (starling operator invite); if a restored laptop has replaced this laptop, use the restored laptop; if a stolen key was used, see: starling help key rotate"
	}
	return "to rejoin as a new member, get a new invite and run: sudo starling join INVITE --service --rejoin"
}

// DescribeImage names a variant of a release, as in "app 1.2 (variant mk1)". The variant may be empty.
func DescribeImage(component, version, variant string) string {
	if variant == "" {
		return component + " " + version
	}
	return component + " " + version + human.VariantSuffix(variant)
}
