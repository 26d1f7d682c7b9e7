// Package outcome describes how a driver operation or a payload ended. It defines the errors that
// tell the updater how to react, and reduces a payload's output to a one-line cause.
package outcome

import (
	"errors"

	"github.com/starling-swarm/starling/artifacts/legacy"
)

// Package install exports and documents these errors.
var (
	ErrLater     = errors.New("install: retry later")
	ErrUnsafe    = errors.New("install: unsafe now")
	ErrStopped   = errors.New("install: stopped by hand")
	ErrUnable    = errors.New("install: this robot cannot start the program")
	ErrNoCommand = errors.New("install: no command to run")
	ErrNotYet    = errors.New("not ready yet")
)

// A refusal is an error that matches sentinel errors without including their text.
type refusal struct {
	text  string
	means []error
}

func Refuse(text string, means ...error) error { return &refusal{text, means} }

func (e *refusal) Error() string { return e.text }

func (e *refusal) Unwrap() []error { return e.means }

// ByHand is the text with which the reported reason for every manual stop begins. Other nodes,
// including released builds, match it in health reports, so it must not change.
const ByHand = legacy.ReportStoppedByHand

// UnknownStatus is the Exit.Reason of a payload whose exit status cannot be read.
const UnknownStatus = "exit status unknown"
