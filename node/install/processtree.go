package install

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/node/install/internal/proc"
	"github.com/starling-swarm/starling/node/update"
)

// A pid file is a hint. What a payload is, and what it has started, is told by the session of
// its process, by the environment that it was started with, and by who started whom. Nothing
// else gets a signal, and nothing of it outlives the payload.

// places are the folders of the slots, as a payload's environment has them.
func (d *DirSlot) slotDirs() map[string]update.Slot {
	out := map[string]update.Slot{}
	for _, s := range []update.Slot{update.A, update.B} {
		if dir, err := filepath.EvalSymlinks(d.SlotDir(s)); err == nil {
			out[dir] = s
		}
	}
	return out
}

// all is what runs of this component's payloads: of p, which may be nil, and of any other.
func (d *DirSlot) allProcesses(p *process) []proc.Process {
	return proc.Union(proc.Payloads(d.slotDirs()), p.sessionMembers())
}

// family is what runs of p alone.
func (d *DirSlot) processTree(p *process) []proc.Process {
	if p.PID <= 1 { // it names nobody
		return nil
	}
	return proc.Union(slices.DeleteFunc(proc.Payloads(d.slotDirs()), func(x proc.Process) bool { return x.Main != p.PID }), p.sessionMembers())
}

// session is what runs in p's session. The number is p's for as long as p is in the process
// table; after that it may be a stranger's, and only those count who were seen there.
func (p *process) sessionMembers() []proc.Process {
	if p == nil || p.PID <= 1 { // it names nobody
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

// terminate stops the processes that list returns for p, and then reaps p, which may be nil.
func (d *DirSlot) terminate(ctx context.Context, p *process, grace time.Duration, list func(*process) []proc.Process) error {
	err := proc.Terminate(ctx, grace, func() []proc.Process { return list(p) })
	if err == nil && p != nil {
		p.reap()
	}
	return err
}
