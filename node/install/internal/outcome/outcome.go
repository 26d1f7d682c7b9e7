// Package outcome describes how a driver operation or a payload ended. It defines the errors that
// tell the updater how to react, and reduces a payload's output to a one-line cause.
package outcome

import (
	"cmp"
	"errors"

	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/node/update"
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

// A Turn reports that an operator or the system started or stopped a payload, bypassing the driver.
type Turn struct {
	On     bool        // true for a start or restart, false for a stop
	Slot   update.Slot // the slot that the payload runs from
	Reason string      // for a stop: ByHand, followed by how to start the payload again
}

// An Exit describes a payload that exited although no stop was requested.
type Exit struct {
	Slot update.Slot
	// Code is the exit status. It is -1 after a signal, and for an adopted process, whose status
	// only its parent can read.
	Code int
	// Reason is readable text such as "exit status 3", "signal: killed" or UnknownStatus.
	Reason string
	// Why is the driver's diagnosis, if it has one, such as "run has Windows line endings;
	// convert them to LF".
	Why string
	// Said is the last significant line of the payload's output, at most 1000 bytes. Log is the
	// path of the full output, or a command that shows it. Both are empty if unknown.
	Said, Log string
	// Left lists the payload's descendants that were still running and were terminated, such as
	// "camera (pid 812)".
	Left string
	// Again is set if the payload was already restarted, as systemd does for a unit with
	// Restart=always.
	Again bool
}

// Words returns a description of the exit that joins its reason, its diagnosis and the last output,
// as in "exit status 3: no such camera".
func (e Exit) Words() string {
	text := e.Reason
	for _, more := range []string{e.Why, e.Said} {
		if more != "" {
			text += ": " + more
		}
	}
	return text
}

// Text is like Words, but returns only the most useful part of the description, so that it fits in
// a health report. It adds the log's location if there is space.
func (e Exit) Text() string {
	text := e.Reason
	if why := cmp.Or(e.Why, e.Said); why != "" {
		text += ": " + why
		if len(text) > exitTextBytes { // drop the exit status, which is the least informative part
			text = why
		}
	}
	if with := text + " (" + e.Log + ")"; e.Log != "" && len(with) <= exitTextBytes {
		return with
	}
	return text
}
