package proc

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/machine/launchers"
)

const (
	// exitPollInterval is how often signalled processes are checked.
	exitPollInterval = 10 * time.Millisecond
	// killWait is how long killed processes may take to exit. A process in an uninterruptible read
	// of a broken disk never does.
	killWait = 10 * time.Second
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
	// SIGKILL is sent even if ctx is cancelled, because the caller must know whether it worked.
	forced, cancel := context.WithTimeout(context.WithoutCancel(ctx), killWait)
	defer cancel()
	if signalAll(forced, syscall.SIGKILL, list) {
		return nil
	}
	if left := list(); len(left) > 0 { // on a stalled machine, they may have exited since the last check
		return errors.New("still running after SIGKILL: " + Names(left))
	}
	return nil
}

// StopLaunchers sends sig, or SIGINT if sig is 0, to the outermost ROS launchers among the given
// processes. It waits for their exit, and returns those that still run after the timeout.
func StopLaunchers(ctx context.Context, sig syscall.Signal, timeout time.Duration, among []Process) []Process {
	all := slices.DeleteFunc(among, func(p Process) bool { return !launchers.IsROSProcess(p.cmdline()) })
	var outermost []Process
	for _, p := range all {
		if !slices.ContainsFunc(all, func(q Process) bool { return q.PID != p.PID && p.inTreeOf(q) }) {
			outermost = append(outermost, p)
		}
	}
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
