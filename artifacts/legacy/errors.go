package legacy

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
)

// Texts of errors that released commands match in an agent's responses, or in starlingd's status line.
const (
	CounterUsedText        = "rollout: intent was seen before"
	FreezeOutdatedText     = "halt: token is not newer than the one known"
	RequestOutdatedText    = "rollout: made against what is not current"
	OvertakenText          = "node: another laptop was first"
	UnsignedText           = "envelope: not signed by enough of the right keys"
	OlderMemberText        = "runs an older version of Starling, or is still starting"
	OperatorKeyInvalidText = "this node's operator key does not count as valid in the swarm"
	JoinRefusedText        = "node: not let into the swarm"
	PortTakenText          = "node: the port is in use by another process"
	DirectoryLockedText    = "node: another process runs a node in this directory"
	JoinAwaitsQuorumText   = "the operator's node has admitted this robot, but too few voters are reachable to confirm the new member"

	// UnknownComponentFormat takes an error, the component and the list of components.
	UnknownComponentFormat = "%w: no component %q on this node (components: %s)"
	// UnknownRouteFormat takes the method and the path of a request to the local API.
	UnknownRouteFormat = "no %s %s"
)

// CounterUsedError adds the counters to err, which has CounterUsedText.
func CounterUsedError(err error, counter uint64, key string, highest uint64) error {
	return cause.Errorf(cause.Cause{Code: cause.CounterUsed, Counter: highest}, "%w: counter %d, key %s has used %d", err, counter, key, highest)
}

// FreezeOutdatedError adds the counters to err, which has FreezeOutdatedText.
func FreezeOutdatedError(err error, counter, newest uint64) error {
	return cause.Errorf(cause.Cause{Code: cause.FreezeOutdated, Counter: newest}, "%w: %d, known is %d", err, counter, newest)
}

// An errorPattern recognizes the text of a cause. Its first group, if any, is the counter.
type errorPattern struct {
	code    cause.Code
	pattern *regexp.Regexp
}

func newErrorPattern(code cause.Code, pattern string) errorPattern {
	return errorPattern{code, regexp.MustCompile(pattern)}
}

// wrapped matches the start of an error or of a wrapped error.
const wrapped = `(?:^|: |\n)`

// problemPatterns holds the patterns for each result code of the local API. Text from a robot is only
// part of the result "usage", whose patterns therefore match from the start.
var problemPatterns = map[string][]errorPattern{
	"usage": {
		newErrorPattern(cause.OlderAgent, `^no (?:GET|POST) /v1/`),
		newErrorPattern(cause.OlderAgent, `^node: [^:]+: (?:invalid JSON body|the body is not the JSON that is wanted): json: unknown field "beside"$`),
		newErrorPattern(cause.OperatorKeyInvalid, `^node: [^:]+: this node's operator(?:'s)? key does not count `),
		newErrorPattern(cause.UnknownComponent, `^node: [^:]+: no component "`),
	},
	"refused": {
		newErrorPattern(cause.Overtaken, wrapped+OvertakenText),
		newErrorPattern(cause.CounterUsed, wrapped+CounterUsedText+`(?:: counter \d+, key \S+ has used (\d+))?`),
		newErrorPattern(cause.FreezeOutdated, wrapped+FreezeOutdatedText+`(?:: \d+, known is (\d+))?`),
		newErrorPattern(cause.RequestOutdated, wrapped+RequestOutdatedText),
		newErrorPattern(cause.Unsigned, wrapped+UnsignedText),
		newErrorPattern(cause.OlderMember, ` (?:`+OlderMemberText+`|runs an older Starling, or is starting just now)$`),
	},
	"bad_signature": {newErrorPattern(cause.Unsigned, wrapped+UnsignedText)},
}

var startFailurePatterns = []errorPattern{
	newErrorPattern(cause.JoinKeyRejected, `^not let into the swarm: .*--(?:rejoin|anew)`),
	newErrorPattern(cause.JoinRefused, `^not let into the swarm`),
	newErrorPattern(cause.PortTaken, wrapped+`the port is (?:in use|taken) by another process`),
	newErrorPattern(cause.DirectoryLocked, wrapped+`another process runs a node in this directory`),
}

var joinPatterns = []errorPattern{
	newErrorPattern(cause.JoinAwaitsQuorum, `^[^:]+: the operator's node has (?:admitted this robot|let this robot in), `),
	newErrorPattern(cause.JoinRequested, `^is requesting to join swarm [^:]+$`),
}

// Problem returns the cause of a released agent's error response.
func Problem(result, reason string) cause.Cause { return matchError(problemPatterns[result], reason) }

// Verdict returns the cause for which a released leader has refused a proposal.
func Verdict(text string) cause.Cause { return Problem("refused", text) }

// StartFailure returns the cause in the status line of a released starlingd that cannot start its node.
func StartFailure(line string) cause.Cause { return matchError(startFailurePatterns, line) }

// NotJoined returns the cause in the status text of a released node that has not joined.
func NotJoined(text string) cause.Cause { return matchError(joinPatterns, text) }

// matchError returns the cause of the first pattern that matches, or else the code Other.
func matchError(patterns []errorPattern, text string) cause.Cause {
	for _, p := range patterns {
		m := p.pattern.FindStringSubmatch(text)
		if m == nil {
			continue
		}
		c := cause.Cause{Code: p.code}
		if n, err := strconv.ParseUint(m[len(m)-1], 10, 64); err == nil {
			c.Counter = n
		}
		return c
	}
	return cause.Cause{Code: cause.Other}
}

var errorWording = strings.NewReplacer(
	RequestOutdatedText, "the request is out of date",
	CounterUsedText, "the command's sequence number was already used",
	OvertakenText, "another operator published a change first",
	JoinRefusedText, "cannot join the swarm",
	FreezeOutdatedText, "a newer freeze or unfreeze command already exists",
	UnsignedText, "not signed by enough authorized keys",
	"key does not count in the swarm", "key is not valid in the swarm",
)

// RewordError replaces the frozen texts in an error's text with wording for people.
func RewordError(text string) string { return errorWording.Replace(text) }

// packagePrefix matches the Go package names that start a released error or a wrapped error. The list
// omits packages whose errors are incomplete without the prefix ("manifest: invalid"), and likely
// names of components or configuration keys ("api", "store").
var packagePrefix = regexp.MustCompile(`(?m)(^|: )(?:(?:node|trust|bundle|rollout|netsim): )+`)

// WithoutPackages removes Go package prefixes from an error's text, for display.
func WithoutPackages(text string) string { return packagePrefix.ReplaceAllString(text, "$1") }

// CommandRefusedFormat is the text of a robot's signed receipt for a refused command. It takes the
// robot, the action, the component and the reason. Receipts have no other field for the reason.
const CommandRefusedFormat = "%s refused to %s %s: %v"

var commandRefused = regexp.MustCompile(`^\S+ refused to (?:roll back|\S+) \S+: `)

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
