// Package action defines the operations that the web page and the terminal view can request.
package action

import (
	"context"
	"fmt"
)

// A Kind is an operation that a view can request. The web page uses these names in its URLs.
type Kind string

// The kinds of actions.
const (
	Freeze   Kind = "freeze"
	Unfreeze Kind = "unfreeze"
	Pause    Kind = "pause"
	Resume   Kind = "resume"
	Rollback Kind = "rollback"
	Plan     Kind = "plan"    // shows and signs a plan
	Start    Kind = "start"   // starts a signed plan
	Restart  Kind = "restart" // restarts a program on one robot
	Retry    Kind = "retry"   // retries a failed update on one robot
	Pin      Kind = "pin"
	Unpin    Kind = "unpin"
)

// A Request is an action and its parameters. Each kind ignores the fields that it does not need.
type Request struct {
	Kind    Kind
	Rollout uint64 // for Pause, Resume and Rollback
	Reason  string // for Pause, Resume, Rollback, Freeze and Pin
	Release string // for Plan: COMPONENT/VERSION
	Preset  string // for Plan: "bench", "careful" or empty
	Plan    []byte // for Start: the Plan of an earlier Result

	Robot     string // for Restart, Retry, Pin and Unpin
	Component string // for the same kinds; only Retry accepts "", which means all components
}

// String returns the equivalent command, without its flags.
func (r Request) String() string {
	switch r.Kind {
	case Freeze:
		return "starling freeze"
	case Unfreeze:
		return "starling freeze --clear"
	case Rollback:
		return fmt.Sprint("starling rollback ", r.Rollout)
	case Pause, Resume:
		return fmt.Sprintf("starling rollout %s %d", r.Kind, r.Rollout)
	case Restart:
		return "starling program restart " + r.Robot
	case Retry:
		return "starling node retry " + r.Robot
	case Pin:
		return "starling pin " + r.Robot
	case Unpin:
		return "starling pin " + r.Robot + " --clear"
	}
	return "starling rollout " + string(r.Kind)
}

// A Result is the output of an action.
type Result struct {
	Text string // the output of the equivalent command
	Plan []byte // the signed plan, for a Plan action
}

// A Func performs an action without prompting. If passphrase is empty, the key must be cached, or
// its passphrase must have been given on the command line or in the environment.
type Func func(ctx context.Context, passphrase []byte, r Request) (Result, error)
