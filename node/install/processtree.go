package install

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/node/install/internal/proc"
)

// The pid file is only a hint. A payload and its descendants are identified by their session, their
// environment and their parent processes. No other process is signalled, and no descendant outlives
// the payload.

// allProcesses returns the processes of all of this component's payloads, including p, which may be
// nil.
func (d *DirSlot) allProcesses(p *process) []proc.Process {
	return proc.Union(proc.Payloads(d.slotDirs()), p.sessionMembers())
}

// processTree returns the running processes that belong to p.
func (d *DirSlot) processTree(p *process) []proc.Process {
	if p.PID <= 1 { // not a valid payload PID
		return nil
	}
	return proc.Union(slices.DeleteFunc(proc.Payloads(d.slotDirs()), func(x proc.Process) bool { return x.Main != p.PID }), p.sessionMembers())
}

// sessionMembers returns the processes in p's Unix session. Once p has left the process table, its
// session ID may be reused. From then on, the result includes only processes that snapshotSession
// has recorded.
func (p *process) sessionMembers() []proc.Process {
	if p == nil || p.PID <= 1 { // not a valid payload PID
		return nil
	}
	if started, _ := proc.Lookup(p.PID); started == p.Started {
		return proc.Session(p.PID)
	}
	left := p.left.Load()
	if left == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(*left), func(x proc.Process) bool { return !x.Alive() })
}

// terminate stops the processes that list(p) returns, and then reaps p. p may be nil.
func (d *DirSlot) terminate(ctx context.Context, p *process, grace time.Duration, list func(*process) []proc.Process) error {
	err := proc.Terminate(ctx, d.stopSignal(p), grace, func() []proc.Process { return list(p) })
	if err == nil && p != nil {
		p.reap()
	}
	return err
}
