// Package proc inspects, waits for and terminates operating system processes. It identifies a
// process by its PID and start time, so that a reused PID is never signalled.
package proc

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/node/update"
)

// PayloadPIDVar is the environment variable that holds the PID of a payload's main process. The
// payload's descendants inherit it.
const PayloadPIDVar = "STARLING_PID"

// A Process identifies an operating system process.
type Process struct {
	PID     int
	Started string      // boot ID and start time; unique together with PID
	Name    string      // program name, for messages
	Slot    update.Slot // slot of the payload that the process belongs to
	Main    int         // PID of that payload; 0 if unknown
}

// Alive reports whether the process is running and its PID has not been reused.
func (p Process) Alive() bool {
	started, running := Lookup(p.PID)
	return running && started == p.Started
}

// Names formats processes for messages, as in "camera (pid 812), sh (pid 814)".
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

// poll waits for the process to exit by checking it periodically.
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
