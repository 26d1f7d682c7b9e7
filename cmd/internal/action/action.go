// Package action defines the operations that the web page and the terminal view can request. An action is
// nothing but command lines, so it has the checks and the audit records of those commands.
package action

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// A Kind is an operation that a view can request. The web page uses these names in its URLs.
type Kind string

// The kinds of actions. Those from Restart on apply to robots.
const (
	Freeze   Kind = "freeze"
	Unfreeze Kind = "unfreeze"
	Pause    Kind = "pause"
	Resume   Kind = "resume"
	Rollback Kind = "rollback"
	Ship     Kind = "ship" // starts the rollout of a signed release
	Invite   Kind = "invite"
	Renew    Kind = "renew" // renews the trust metadata
	Set      Kind = "set"
	Unset    Kind = "unset"
	Apply    Kind = "apply" // gives new and relabelled robots their settings

	Restart  Kind = "restart"
	Start    Kind = "start" // starts a stopped program
	Permit   Kind = "permit"
	Retry    Kind = "retry"
	Previous Kind = "previous" // returns to the previous release
	Pin      Kind = "pin"
	Unpin    Kind = "unpin"
	Label    Kind = "label"
	Replace  Kind = "replace"
	Revoke   Kind = "revoke"

	// These change nothing, and print JSON about one robot.
	Settings Kind = "settings"
	Audit    Kind = "audit"
)

// A Request is an action and its parameters. Each kind ignores the fields that it does not need.
type Request struct {
	Kind      Kind     `json:"-"`
	Rollout   uint64   `json:"rollout,omitempty"`
	Reason    string   `json:"reason,omitempty"`
	Release   string   `json:"release,omitempty"` // COMPONENT/VERSION: the release to ship, or the target of a rollback
	Preset    string   `json:"preset,omitempty"`  // "quick", "careful" or empty
	Replace   bool     `json:"replace,omitempty"` // the new rollout replaces the component's open one
	Only      string   `json:"only,omitempty"`    // the robots of a rollout or a setting, as in --only
	Robots    []string `json:"robots,omitempty"`
	Component string   `json:"component,omitempty"`
	Name      string   `json:"name,omitempty"` // of a setting or a label
	Value     string   `json:"value,omitempty"`
	Labels    string   `json:"labels,omitempty"` // of an invite
	Uses      string   `json:"uses,omitempty"`
}

// Invites reports whether the standard output of an action is an invite.
func (k Kind) Invites() bool { return k == Invite || k == Replace }

// Commands returns the command lines of r, without the program's name. No value can become a flag:
// each is joined to its flag, or follows "--".
func (r Request) Commands() (lines [][]string, err error) {
	add := func(words string, parts ...[]string) {
		lines = append(lines, slices.Concat(strings.Fields(words), slices.Concat(parts...)))
	}
	flag := func(name, value string) []string {
		if value == "" {
			return nil
		}
		return []string{"--" + name + "=" + value}
	}
	args := func(all ...string) []string { return append([]string{"--"}, all...) }
	reason, component, only := flag("reason", r.Reason), flag("component", r.Component), flag("only", r.Only)
	scope := slices.Concat(flag("for", r.Only), flag("for-component", r.Component))
	rollout, robots := args(strconv.FormatUint(r.Rollout, 10)), flag("only", strings.Join(r.Robots, ","))
	plan, known := map[string][]string{"": nil, "quick": {"--quick"}, "careful": {"--careful"}}[r.Preset]
	if !known {
		return nil, fmt.Errorf("unknown preset %q", r.Preset)
	}
	if r.Replace {
		plan = append(plan, "--replace")
	}
	if slices.Equal(r.Robots, []string{r.Only}) { // a correction for one robot must not wait behind other changes
		plan = append(plan, flag("canary", r.Only)...)
	}
	switch r.Kind {
	case Freeze:
		add("freeze", reason)
	case Unfreeze:
		add("freeze --clear --yes")
	case Pause, Resume:
		add("rollout "+string(r.Kind), reason, rollout)
	case Rollback:
		if r.Release != "" {
			rollout = flag("to", r.Release)
		}
		add("rollback --detach", reason, rollout)
	case Ship:
		add("rollout start", plan, only, args(r.Release))
	case Invite:
		add("invite --text", flag("uses", r.Uses), flag("label", r.Labels))
	case Renew:
		add("key renew")
	case Set:
		add("config change", plan, scope, args(r.Name+"="+r.Value))
	case Unset:
		add("config change --unset", plan, scope, args(r.Name))
	case Apply:
		add("config change", plan)
	}
	if lines != nil {
		return lines, nil
	}
	if len(r.Robots) == 0 || slices.Contains(r.Robots, "") { // some commands would then select this machine
		return nil, errors.New("no robot is selected")
	}
	switch r.Kind {
	case Restart, Start:
		add("program "+string(r.Kind), component, robots)
	case Permit:
		add("lock permit", component, reason, args(r.Robots...))
	case Retry:
		add("node retry --detach", component, args(r.Robots...))
	case Previous:
		add("rollback", component, reason, robots)
	}
	for _, robot := range r.Robots {
		switch r.Kind {
		case Pin:
			add("pin", component, reason, args(robot))
		case Unpin:
			add("pin --clear", component, args(robot))
		case Label:
			add("node label", args(robot, strings.TrimSpace(r.Name)+"="+strconv.Quote(strings.TrimSpace(r.Value))))
		case Revoke:
			add("node revoke", args(robot))
		case Replace:
			add("node replace --text", args(robot))
		case Settings:
			add("config show --json", args(robot))
		case Audit:
			add("audit --json", args(robot))
		}
	}
	if lines == nil {
		return nil, fmt.Errorf("unknown action %q", r.Kind)
	}
	return lines, nil
}

// String returns the first command, for messages.
func (r Request) String() string {
	lines, err := r.Commands()
	if err != nil {
		return string(r.Kind)
	}
	return "starling " + strings.Replace(strings.Join(lines[0], " "), " -- ", " ", 1)
}

// A Dialog connects the commands of an action to the user.
type Dialog struct {
	Out, Err io.Writer
	// Show, if not nil, receives the tables, warnings and differences, in order with the text in Out and Err.
	Show func(Block)
	// Confirm returns the answer to a command's question. If it is nil, every answer is yes.
	Confirm func(question string) bool
}

// A Run performs an action. Its error is an *api.Problem.
type Run func(ctx context.Context, r Request, d Dialog) error

// An Open checks the passphrase of the operator key, and returns the function for one action. If the
// passphrase is empty, the key must be cached, or its passphrase must have been given on the command line
// or in the environment.
type Open func(passphrase []byte) (Run, error)

// A Func performs an action without prompting, and returns its output.
type Func func(ctx context.Context, passphrase []byte, r Request) (string, error)

// A Stored is a setting as the swarm's latest version stores it, which the actions Set and Unset can change. A
// robot reports its values escaped and shortened, so those are only for display.
type Stored struct {
	Program string `json:"program"` // the component whose program gets the value
	Name    string `json:"name"`
	Value   string `json:"value"`
	// Only and Component are the value's scope, as in a Request.
	Only      string `json:"only"`
	Component string `json:"component"`
}
