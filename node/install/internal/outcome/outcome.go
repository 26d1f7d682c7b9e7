// Package outcome describes how a driver operation or a payload ended. It defines the errors that
// tell the updater how to react, and reduces a payload's output to a one-line cause.
package outcome

import (
	"cmp"
	"errors"

	"github.com/starling-swarm/starling/node/update"
)

// Package install exports and documents these errors.
var (
	ErrLater     = errors.New("install: asked to come back later")
	ErrUnsafe    = errors.New("install: unsafe now")
	ErrStopped   = errors.New("install: stopped by hand")
	ErrUnable    = errors.New("install: cannot be started here")
	ErrNoCommand = errors.New("install: nothing says what to run")
	ErrNotYet    = errors.New("not yet")
)

// A refusal is an error in somebody else's words, with what it means to us.
type refusal struct {
	text  string
	means []error
}

func Refuse(text string, means ...error) error { return &refusal{text, means} }

func (e *refusal) Error() string { return e.text }

func (e *refusal) Unwrap() []error { return e.means }

// ByHand begins the reason of every payload that somebody has stopped, so that whoever reads
// a report far away knows it from others.
const ByHand = "stopped by hand"

// A Turn is what somebody else did to a payload: a person with systemctl, or the system.
type Turn struct {
	On     bool        // started, or stopped and started; else stopped on purpose
	Slot   update.Slot // where it runs from
	Reason string      // of a stop: ByHand, and what starts it again
}

// An Exit is a payload's end that nobody had asked for.
type Exit struct {
	Slot update.Slot
	// Code is the exit status, or -1 if a signal ended it or nobody can know it
	// (an adopted process is not our child).
	Code int
	// Reason is for people: "exit status 3", "signal: killed", "gone".
	Reason string
	// Why says what to look for, where the driver knows: "run has Windows' line ends; save it
	// with Unix ones".
	Why string
	// Said is what the payload wrote last that tells something, at most MaxSaid bytes; Log is
	// where all of it is: a path, or a command that shows it. Empty if not known.
	Said, Log string
	// Left are the processes that it had started and that still ran: "camera (pid 812)". They
	// were ended.
	Left string
	// Again says that somebody else has started it again already: systemd, for a unit with
	// Restart=always.
	Again bool
}

// Words are how it ended, why, and what it said last: "exit status 3: no such camera".
func (e Exit) Words() string {
	text := e.Reason
	for _, more := range []string{e.Why, e.Said} {
		if more != "" {
			text += ": " + more
		}
	}
	return text
}

// Text is what matters most of Words, as far as a health report has room; and where the rest is,
// if that is short enough too.
func (e Exit) Text() string {
	text := e.Reason
	if why := cmp.Or(e.Why, e.Said); why != "" {
		text += ": " + why
		if len(text) > exitTextBytes { // the number of an exit status says least
			text = why
		}
	}
	if with := text + " (" + e.Log + ")"; e.Log != "" && len(with) <= exitTextBytes {
		return with
	}
	return text
}
