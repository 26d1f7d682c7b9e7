// Package installtypes defines the data types that package install shares with its internal packages.
// Package install has an alias for each of them.
package installtypes

import (
	"cmp"
	"context"
	"time"

	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/update"
)

// A ScriptError describes a failed script.
type ScriptError struct {
	Name   string // the script, with its verb or hook point
	Reason string // "exit status 1", "timed out after 5m0s"
	Stderr string // the end of its standard error, at most install.MaxStderr bytes
	Err    error  // see Unwrap
}

// Error returns text such as "quiesce/10-land: exit status 1: <last line of stderr>".
func (e *ScriptError) Error() string {
	text := e.Name + ": " + e.Reason
	if last := outcome.LastLine(e.Stderr); last != "" {
		text += ": " + last
	}
	return text
}

// Unwrap returns install.ErrLater, install.ErrUnsafe, the context's error, or nil.
func (e *ScriptError) Unwrap() error { return e.Err }

// exitTextBytes is the share of a health report that Exit.Text may use. The caller adds its own
// text.
const exitTextBytes = 64

// A Turn reports that an operator or the system started or stopped a payload, bypassing the driver.
type Turn struct {
	On     bool        // true for a start or restart, false for a stop
	Slot   update.Slot // the slot that the payload runs from
	Reason string      // for a stop: install.ByHand, followed by how to start the payload again
}

// An Exit describes a payload that exited although no stop was requested.
type Exit struct {
	Slot update.Slot
	// Code is the exit status. It is -1 after a signal, and for an adopted process, whose status
	// only its parent can read.
	Code int
	// Reason is readable text such as "exit status 3", "signal: killed" or "exit status unknown".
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

// A ProbeAnswer is a probe's latest success, or its latest failure that reached Watch.FailAfter.
type ProbeAnswer struct {
	Name    string
	At      time.Time // zero if there is no result yet
	Failure string    // empty after a success
}

const (
	// DefaultProbeEvery is the default interval between checks.
	DefaultProbeEvery = 2 * time.Second
	// DefaultProbeTimeout is the default timeout of one check.
	DefaultProbeTimeout = 5 * time.Second
	// DefaultFailAfter is the default number of consecutive failures that fail the payload.
	DefaultFailAfter = 3
)

// A Prober runs one health check. Probe returns nil if the payload is healthy.
type Prober interface {
	Probe(ctx context.Context) error
}

// A Watch is a Prober with its schedule and failure threshold.
type Watch struct {
	Name   string // unique; shown to users
	Prober Prober
	// Every is the interval between checks; zero means DefaultProbeEvery.
	Every time.Duration
	// Timeout applies to each check; zero means DefaultProbeTimeout.
	Timeout time.Duration
	// FailAfter is the number of consecutive failures that fail the payload; zero means
	// DefaultFailAfter.
	FailAfter int
	// StartAfter is the payload's start period. Failures are ignored until it has passed or a check
	// has succeeded.
	StartAfter time.Duration
}
