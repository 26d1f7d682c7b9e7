// Package proc inspects, waits for and terminates operating system processes. It identifies a
// process by its PID and start time, so that a reused PID is never signalled.
package proc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/node/update"
)

// payloadPid is the variable that names a payload's process to all that it starts.
const PayloadPIDVar = "STARLING_PID"

// A proc is a process as the system lists it.
type Process struct {
	PID     int
	Started string      // boot and start time: with pid, it names one process for ever
	Name    string      // of its program, for people
	Slot    update.Slot // of the payload that it is, or that has started it
	Main    int         // pid of that payload; 0 if it is not known
}

// alive reports whether the process still is the one we mean, and runs.
func (p Process) Alive() bool {
	started, running := Lookup(p.PID)
	return running && started == p.Started
}

// named lists processes for people: "camera (pid 812), sh (pid 814)".
func Names(all []Process) string {
	words := make([]string, len(all))
	for i, p := range all {
		words[i] = fmt.Sprintf("%s (pid %d)", p.Name, p.PID)
	}
	slices.Sort(words)
	return strings.Join(words, ", ")
}

func Union(a, b []Process) []Process {
	for _, x := range b {
		if !slices.ContainsFunc(a, func(y Process) bool { return x.PID == y.PID }) {
			a = append(a, x)
		}
	}
	return a
}

// poll looks now and then whether the process still runs.
func (p Process) poll(ctx context.Context) error {
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for p.Alive() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
	return nil
}

const (
	// goneEvery is how often a stopped session is looked at until it is empty.
	exitPollInterval = 10 * time.Millisecond
	// killWait is how long a killed session may take to vanish: a process in an
	// uninterruptible read of a broken disk does not.
	killWait = 10 * time.Second
)

// Terminate sends SIGTERM to the processes that list returns, and SIGKILL after the grace period.
// It returns nil once the list is empty.
func Terminate(ctx context.Context, grace time.Duration, list func() []Process) error {
	// SIGKILL is sent even if ctx is cancelled, because the caller must know whether it worked.
	if signalAll(ctx, syscall.SIGTERM, grace, list) || signalAll(context.WithoutCancel(ctx), syscall.SIGKILL, killWait, list) {
		return nil
	}
	return errors.New("it does not die: " + Names(list()))
}

// signalAll sends sig once to each listed process, including those that appear later. It reports
// whether all of them exited within the timeout.
func signalAll(ctx context.Context, sig syscall.Signal, timeout time.Duration, list func() []Process) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	tick := time.NewTicker(exitPollInterval)
	defer tick.Stop()
	for signalled := []Process(nil); ; {
		if !slices.ContainsFunc(signalled, Process.Alive) {
			if signalled = list(); len(signalled) == 0 {
				return true
			}
			for _, p := range signalled {
				p.signal(sig)
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		}
	}
}
