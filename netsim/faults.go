package netsim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/netsim/disk"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// An injector applies one fault to the named machines. It returns a function that ends the fault,
// or nil if there is nothing to undo. It blocks only while the fault takes effect.
type injector func(w *World, ctx context.Context, f *scenario.Fault, names []string) (lift func(), err error)

// injectors maps the YAML key of each supported fault to its injector. The "swizzle" fault has no
// injector, because faultParts expands it into a sequence of "clog" faults. Neither has "shifts",
// which Scenario.Timeline expands into "switch_off" faults.
var injectors = map[string]injector{
	"partition": (*World).partition, "clog": (*World).impairLinks, "loss": (*World).impairLinks, "bandwidth": (*World).impairLinks,
	"delay": (*World).impairLinks, "duplicate": (*World).impairLinks, "reorder": (*World).impairLinks, "garble": (*World).impairLinks, "mtu": (*World).impairLinks,
	"crash": (*World).crash, "power_cut": (*World).powerCut, "restart": (*World).restart, "pause": (*World).pause, "slow_cpu": (*World).slowCPU,
	"out_of_memory": (*World).outOfMemory, "stop_program": (*World).stopProgram, "hold_lock": (*World).holdLock, "switch_off": (*World).switchOff, "behave": (*World).behave, "lie": (*World).lie,
	"clock": (*World).skewClock, "disk_full": (*World).diskFull, "bad_write": (*World).badWrite,
	"uplink_down": (*World).uplinkDown, "relocate": (*World).relocate,
	"new_address": (*World).newAddress, "move_voters": (*World).moveVoters, "move": (*World).move, "race": (*World).race,
}

// networkFaults lists the faults that may start before all machines have been created.
var networkFaults = []string{"partition", "clog", "loss", "bandwidth", "delay", "duplicate", "reorder", "garble", "mtu", "uplink_down"}

// Unsupported lists the features of s that no build of this simulator supports, so that they can be
// reported before a run starts.
func Unsupported(s *scenario.Scenario) (list []string) {
	for i := range s.Faults {
		f := &s.Faults[i]
		key, _ := f.Action()
		if injectors[key] == nil && f.Swizzle == nil && f.Shifts == nil {
			list = append(list, fmt.Sprintf("faults[%d]: %s is not supported by this build", i, key))
		}
	}
	return list
}

// Missing lists the features of s that this program lacks because package exact did not build it.
// Only clock faults and disk faults need such a build.
func Missing(s *scenario.Scenario) (list []string) {
	for i := range s.Faults {
		key, _ := s.Faults[i].Action()
		if key == "clock" && !exact.HasClocks() || slices.Contains(diskFaults, key) && !disk.Available() {
			list = append(list, fmt.Sprintf("faults[%d]: %s requires a netsim build with exact replay", i, key))
		}
	}
	return list
}

// injectFaults injects each fault of the scenario at its time.
func (w *World) injectFaults(ctx context.Context) error {
	list := w.scenario.Timeline(w.seed)
	w.pending.Add(int64(len(list)))
	failed := make(chan error, len(list))
	for _, o := range list {
		go func() { failed <- w.inject(ctx, o) }()
	}
	for range list {
		if err := <-failed; err != nil {
			return err
		}
		w.pending.Add(-1)
	}
	return nil
}

// inject injects one occurrence of a fault. It first waits for the occurrence's start time or
// condition.
func (w *World) inject(ctx context.Context, o scenario.Occurrence) error {
	f := &o.Fault
	if f.When != nil {
		if err := w.awaitAtMost(ctx, *f.When, f.Timeout, w.awaitImmediately); err != nil {
			return err
		}
	} else if err := sleepUntil(ctx, Start.Add(o.At)); err != nil {
		return err
	}
	names, err := w.targets(ctx, f)
	if err != nil {
		return err
	}
	w.countFault(o.Source, w.hasTargets(f, names), w.hitEarly(f, names))
	list := faultParts(f, names)
	failed := make(chan error, len(list))
	for _, p := range list {
		go func() { failed <- w.injectPart(ctx, p, o.Source) }()
	}
	for range list {
		if err := <-failed; err != nil {
			return err
		}
	}
	return nil
}

// targets returns the existing machines that a fault selects. It first waits until the swarm's
// initial machines have been added (see populate). For a network fault, the wait ends earlier, as
// soon as all machines that the fault names exist.
func (w *World) targets(ctx context.Context, f *scenario.Fault) ([]string, error) {
	key, _ := f.Action()
	there := func() bool {
		missing := 0
		strict.Each(f, func(_ string, p *scenario.Pick) {
			missing += lists.Count(w.pick(p, f.Draw), func(n string) bool { return w.machineNamed(n) == nil })
		})
		return missing == 0 && slices.Contains(networkFaults, key)
	}
	for !there() {
		select {
		case <-w.populated:
		case <-time.After(tick):
			continue
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		break
	}
	return w.present(f.Pick, f.Draw), nil
}

// injectPart injects one part of a fault and ends that part after its duration. If the fault lasts
// until the end of the run, injectPart returns without waiting.
func (w *World) injectPart(ctx context.Context, p faultPart, source int) error {
	if err := sleep(ctx, p.after); err != nil {
		return err
	}
	key, _ := p.fault.Action()
	about := &NoteSubject{Action: key, Machines: p.names}
	w.truth.noteAbout(about, "netsim", "fault", "%s %v", key, p.names)
	w.noteHarm(&p.fault, p.names)
	lift, err := injectors[key](w, ctx, &p.fault, p.names)
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("fault %d, %s: %w", source+1, key, err)
	}
	if lift == nil || p.fault.For == 0 || time.Since(Start)+p.fault.For >= w.scenario.Duration {
		return nil
	}
	if err := sleep(ctx, p.fault.For); err != nil {
		return err
	}
	lift()
	w.truth.noteAbout(about, "netsim", "fault-over", "%s %v", key, p.names)
	return nil
}

// afterDelay calls f after d, unless ctx ends first. The call counts as a pending fault action.
func (w *World) afterDelay(ctx context.Context, d time.Duration, f func()) {
	w.pending.Add(1)
	go func() {
		defer w.pending.Add(-1)
		if sleep(ctx, d) == nil {
			f()
		}
	}()
}

// boot starts the node of a machine, unless the node is already running or a fault keeps the
// machine switched off.
func (w *World) boot(ctx context.Context, m *machine) {
	if m.running() != nil || m.switchedOff.Load() > 0 {
		return
	}
	w.truth.note(m.name, "boot", "restarts")
	if err := m.start(ctx); err != nil && ctx.Err() == nil {
		w.truth.note(m.name, "start-failed", "%v", err)
	}
}

// A faultPart is one application of a fault, either to all selected machines or to one of them.
type faultPart struct {
	after time.Duration // delay from the start of the fault
	fault scenario.Fault
	names []string
}

// faultParts splits a fault into the parts that are injected separately. It handles faults whose
// targets are known only at run time. Scenario.Timeline expands all other faults in the same way
// before the run.
func faultParts(f *scenario.Fault, names []string) []faultPart {
	r := rand.New(rand.NewPCG(f.Draw, uint64(len(names))))
	switch {
	case f.Swizzle != nil:
		return swizzle(f, names, r)
	case f.Spread > 0:
		return spread(f, names, r)
	}
	return []faultPart{{0, *f, names}}
}

// spread applies f to the machines one at a time in random order, evenly over f.Spread.
func spread(f *scenario.Fault, names []string, r *rand.Rand) (list []faultPart) {
	for i, k := range r.Perm(len(names)) {
		list = append(list, faultPart{f.Spread * time.Duration(i) / time.Duration(max(1, len(names)-1)), *f, names[k : k+1]})
	}
	return list
}

// swizzle expands f into "clog" faults, which suspend a machine's traffic. The clogs start one
// machine at a time, and end in a different order.
func swizzle(f *scenario.Fault, names []string, r *rand.Rand) (list []faultPart) {
	gap, release := f.Swizzle.Gap, r.Perm(len(names))
	for i, k := range r.Perm(len(names)) {
		one, begin := *f, gap*time.Duration(i)
		one.Swizzle, one.Clog = nil, &scenario.Clog{Ends: scenario.Ends{Direction: "both"}}
		one.For = max(f.For+gap*time.Duration(release[i])-begin, time.Millisecond)
		list = append(list, faultPart{begin, one, names[k : k+1]})
	}
	return list
}
