// Package proc inspects, waits for and terminates operating system processes. It identifies a
// process by its PID and start time, so that a reused PID is never signalled.
package proc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/node/internal/machine/launchers"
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
	words := lists.Map(all, func(p Process) string { return fmt.Sprintf("%s (pid %d)", p.Name, p.PID) })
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
	return async.Poll(ctx, 200*time.Millisecond, func() bool { return !p.Alive() })
}

const (
	// exitPollInterval is how often signalled processes are checked.
	exitPollInterval = 10 * time.Millisecond
	// killWait is how long killed processes may take to exit. A process in an uninterruptible read
	// of a broken disk never does.
	killWait = 10 * time.Second
	// minKillRounds is how often new processes are killed, however long that takes.
	minKillRounds = 3
)

// Terminate sends the stop signal to the processes that the callback list returns, and SIGKILL
// after the grace period. It returns nil once the callback returns no processes. If sig is 0, the
// stop signal is SIGINT for ROS launchers and SIGTERM for other processes.
//
// A ROS launcher stops its own nodes in order, and it needs the shell and the pipes around it to
// finish. It therefore gets the signal first. The processes outside its process tree follow when it
// has exited, or after half of the grace period.
func Terminate(ctx context.Context, sig syscall.Signal, grace time.Duration, list func() []Process) error {
	graceful, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	stop := cmp.Or(sig, syscall.SIGTERM)
	if first := StopLaunchers(graceful, sig, grace/2, list()); len(first) > 0 {
		signalAll(graceful, stop, func() []Process {
			return slices.DeleteFunc(list(), func(p Process) bool { return slices.ContainsFunc(first, p.inTreeOf) })
		})
		await(graceful, first)
	}
	if graceful.Err() == nil && signalAll(graceful, stop, list) {
		return nil
	}
	return kill(context.WithoutCancel(ctx), list) // the caller must know whether it worked
}

// kill sends SIGKILL until list returns no processes. Each process gets killWait from its own signal,
// because listing can take longer than that on an overloaded machine, and may miss a new child.
func kill(ctx context.Context, list func() []Process) error {
	for round, began := 0, time.Now(); ; round++ {
		left := list()
		if len(left) == 0 {
			return nil
		}
		if round < minKillRounds || time.Since(began) < killWait {
			for _, p := range left {
				p.signal(syscall.SIGKILL)
			}
			wait, cancel := context.WithTimeout(ctx, killWait)
			await(wait, left)
			cancel()
			if left = slices.DeleteFunc(left, func(p Process) bool { return !p.Alive() }); len(left) == 0 {
				async.Sleep(ctx, exitPollInterval)
				continue
			}
		}
		return errors.New("still running after SIGKILL: " + Names(left))
	}
}

// StopLaunchers sends sig, or SIGINT if sig is 0, to the outermost ROS launchers among the given
// processes. It waits for their exit, and returns those that still run after the timeout.
func StopLaunchers(ctx context.Context, sig syscall.Signal, timeout time.Duration, among []Process) []Process {
	all := slices.DeleteFunc(among, func(p Process) bool { return !launchers.IsROSProcess(p.cmdline()) })
	outermost := lists.Filter(all, func(p Process) bool {
		return !slices.ContainsFunc(all, func(q Process) bool { return q.PID != p.PID && p.inTreeOf(q) })
	})
	for _, p := range outermost {
		p.requestStop(cmp.Or(sig, syscall.SIGINT))
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	await(ctx, outermost)
	return slices.DeleteFunc(outermost, func(p Process) bool { return !p.Alive() })
}

// requestStop sends sig, or SIGTERM if the process ignores sig. A shell starts its background
// commands with SIGINT and SIGQUIT ignored, and nohup does the same with SIGHUP.
func (p Process) requestStop(sig syscall.Signal) {
	if p.ignores(sig) {
		sig = syscall.SIGTERM
	}
	p.signal(sig)
}

// signalAll sends sig once to each listed process, including those that appear later. It reports
// whether all of them exited before ctx ended.
func signalAll(ctx context.Context, sig syscall.Signal, list func() []Process) bool {
	for {
		all := list()
		if len(all) == 0 {
			return true
		}
		for _, p := range all {
			p.requestStop(sig)
		}
		if !async.Sleep(ctx, exitPollInterval) || !await(ctx, all) {
			return false
		}
	}
}

// await reports whether all processes exited before ctx ended.
func await(ctx context.Context, all []Process) bool {
	for slices.ContainsFunc(all, Process.Alive) {
		if !async.Sleep(ctx, exitPollInterval) {
			return false
		}
	}
	return true
}
