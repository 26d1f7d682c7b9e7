package netsim

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node/install"
)

// eachPayload calls f for each payload of the named robots. f runs with the robot's clock.
func (w *World) eachPayload(names []string, f func(*payload)) {
	for _, p := range w.payloadsOf(names...) {
		exact.As(p.r.number, func() { f(p) })
	}
}

// behave overrides the behaviour of payloads.
func (w *World) behave(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	set := func(as *scenario.Behaviour) {
		for _, n := range names {
			if r := w.robotNamed(n); r != nil {
				r.force(f.Behave.Release, as)
				for _, p := range r.payloads {
					p.Reconsider()
				}
			}
		}
	}
	set(&f.Behave.As)
	return func() { set(nil) }, nil
}

// outOfMemory kills payloads as the kernel does when they exceed their memory limit.
func (w *World) outOfMemory(_ context.Context, _ *scenario.Fault, names []string) (func(), error) {
	w.eachPayload(names, func(p *payload) { p.Kill("signal: killed, out of memory") })
	return nil, nil
}

// stopProgram simulates a person who stops the programs on running robots, and starts them again
// when the fault ends. A reboot also starts them.
func (w *World) stopProgram(ctx context.Context, _ *scenario.Fault, names []string) (func(), error) {
	turn := func(on bool) {
		w.eachPayload(names, func(p *payload) {
			if _, runs := p.Running(); on && p.stoppedByHand() || !on && runs {
				heard, cancel := context.WithTimeout(ctx, tick) // a node that is down finds out when it starts
				defer cancel()
				p.ByHand(heard, on)
			}
		})
	}
	turn(false)
	return func() { turn(true) }, nil
}

func (p *payload) stoppedByHand() bool { return p.Stopping(context.Background()) }

// newLock returns the update lock of a program, or nil if no fault of the scenario holds locks. The
// lock outlives the node, like that of a program that renews its hold.
func (w *World) newLock(p *payload) (*install.Gate, error) {
	if !slices.ContainsFunc(w.scenario.Faults, func(f scenario.Fault) bool { return f.HoldLock != nil }) {
		return nil, nil
	}
	dir := filepath.Join(w.dir, "src", "locks", p.r.name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	return install.NewGate(install.GateHold, filepath.Join(dir, p.component))
}

// holdLock makes programs hold their update locks until the fault ends.
func (w *World) holdLock(_ context.Context, _ *scenario.Fault, names []string) (func(), error) {
	owner := "fault-" + strconv.FormatUint(w.lockHolds.Add(1), 10)
	var failed error
	w.eachPayload(names, func(p *payload) {
		if p.lock != nil {
			failed = errors.Join(failed, p.lock.Hold(owner, install.MaxLease, "working"))
		}
	})
	return func() {
		w.eachPayload(names, func(p *payload) {
			if p.lock == nil {
				return
			}
			if err := p.lock.Release(owner); err != nil {
				w.truth.note(p.r.name, "lock", "cannot save the release of the lock: %v", err)
			}
		})
	}, failed
}

// checkLock is called when the node starts a program. If that replaces a running program, the lock
// must be open. A hold that has begun at this very instant may come too late.
func (p *payload) checkLock() {
	if _, runs := p.Running(); !runs || p.lock == nil {
		return
	}
	if slices.ContainsFunc(p.lock.State().Leases, func(l install.Lease) bool { return install.MaxLease-l.Left > time.Millisecond }) {
		exact.As(0, func() { p.w.checks.OnLockIgnored(p.checked) })
	}
}

// awaitsLock reports whether the robot is ready to update while a program holds its update lock.
func (r *robot) awaitsLock() bool {
	return slices.ContainsFunc(r.payloads, func(p *payload) bool { return p.w.observer.phaseOf(p) == member.Staged.String() }) &&
		slices.ContainsFunc(r.payloads, func(p *payload) bool { return p.lock != nil && len(p.lock.State().Leases) > 0 })
}
