package netsim

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// eachMachine calls f for each named machine that exists.
func (w *World) eachMachine(names []string, f func(*machine)) {
	for _, n := range names {
		if m := w.machineNamed(n); m != nil {
			f(m)
		}
	}
}

// bootTime returns the time from power-on until the node runs.
func (w *World) bootTime(m *machine) time.Duration {
	if r := w.robotNamed(m.name); r != nil && r.group != nil {
		return r.group.Device.Boot
	}
	return 0
}

// atStep calls f when the machine's update reaches step, or at once if step is empty.
func (w *World) atStep(m *machine, step string, f func()) {
	if step == "" {
		f()
		return
	}
	if r := w.robotNamed(m.name); r != nil {
		r.crashAt(step, func() {
			w.truth.note(m.name, "fault-hits", "at step %s", step)
			f()
		})
	}
}

// crash kills the node processes and optionally restarts them later. The payloads keep running.
func (w *World) crash(ctx context.Context, f *scenario.Fault, names []string) (func(), error) {
	w.eachMachine(names, func(m *machine) {
		w.atStep(m, f.Crash.Step, func() {
			if !m.crash() {
				return
			}
			w.truth.note(m.name, "crash", "node crashes")
			if f.Crash.Restart != nil {
				w.afterDelay(ctx, *f.Crash.Restart, func() { w.boot(ctx, m) })
			}
		})
	})
	return nil, nil
}

// powerCut cuts the power of machines and optionally restores it later.
func (w *World) powerCut(ctx context.Context, f *scenario.Fault, names []string) (func(), error) {
	w.eachMachine(names, func(m *machine) {
		w.atStep(m, f.PowerCut.Step, func() {
			how := suddenLoss
			if f.PowerCut.Torn {
				how = tornWrite
			}
			if f.PowerCut.Step != "" {
				for _, p := range w.payloadsOf(m.name) {
					w.checks.OnCutAtStep(p.checked)
				}
			}
			w.losePower(m, how)
			if f.PowerCut.Restart != nil {
				w.afterDelay(ctx, *f.PowerCut.Restart+w.bootTime(m), func() { w.boot(ctx, m) })
			}
		})
	})
	return nil, nil
}

// losePower stops the node, payloads and radio of a machine without notifying peers. A simulated
// disk loses unsynced data unless the shutdown is clean.
func (w *World) losePower(m *machine, how powerLoss) {
	w.cutDisk(m, how)
	m.crash()
	for _, p := range w.payloadsOf(m.name) {
		w.truth.onStop(p)
		w.checks.OnPowerOff(p.checked, how == cleanShutdown)
		p.PowerOff()
	}
	m.host.PowerOff()
	w.truth.note(m.name, "power", "powers off")
}

// shutDown shuts a machine down cleanly. Its node announces that it is leaving, and then the power
// goes off.
func (w *World) shutDown(ctx context.Context, m *machine) {
	if err := m.shutDown(ctx); err != nil && ctx.Err() == nil {
		w.truth.note(m.name, "goodbye", "not all members received the shutdown notice: %v", err)
	}
	w.losePower(m, cleanShutdown)
}

// restart reboots machines cleanly.
func (w *World) restart(ctx context.Context, f *scenario.Fault, names []string) (func(), error) {
	w.eachMachine(names, func(m *machine) {
		w.afterDelay(ctx, 0, func() {
			if gap := f.Restart.ProgramFirst; gap > 0 {
				w.eachPayload([]string{m.name}, func(p *payload) { p.Kill("signal: terminated") })
				if sleep(ctx, gap) != nil {
					return
				}
			}
			w.shutDown(ctx, m)
			w.afterDelay(ctx, f.Restart.Down+w.bootTime(m), func() { w.boot(ctx, m) })
		})
	})
	return nil, nil
}

// switchOff keeps machines off until the fault ends. A silent switch-off is a sudden power loss.
func (w *World) switchOff(ctx context.Context, f *scenario.Fault, names []string) (func(), error) {
	w.noteSent()
	var off sync.WaitGroup
	w.eachMachine(names, func(m *machine) {
		if m.switchedOff.Add(1); f.SwitchOff.Silent {
			w.losePower(m, suddenLoss)
		} else {
			off.Go(func() { w.shutDown(ctx, m) })
		}
	})
	off.Wait()
	return func() {
		w.eachMachine(names, func(m *machine) {
			m.switchedOff.Add(-1)
			w.afterDelay(ctx, w.bootTime(m), func() { w.boot(ctx, m) })
		})
	}, nil
}

// pause buffers all traffic to and from machines, and delivers it when the fault ends.
func (w *World) pause(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	w.eachMachine(names, func(m *machine) {
		m.paused.Add(1)
		m.host.Pause(f.For) // ends by itself
	})
	return func() { w.eachMachine(names, func(m *machine) { m.paused.Add(-1) }) }, nil
}

// slowCPU pauses the network of machines for most of each second, and slows their image
// verification by the same factor.
func (w *World) slowCPU(ctx context.Context, f *scenario.Fault, names []string) (func(), error) {
	ctx, cancel := context.WithCancel(ctx)
	w.eachMachine(names, func(m *machine) { m.slow.Store(int64(f.SlowCPU.Factor)) })
	rest := time.Second - time.Second/time.Duration(f.SlowCPU.Factor)
	go func() {
		for next := time.Now(); ; {
			w.eachMachine(names, func(m *machine) { m.host.Pause(rest) })
			if next = next.Add(time.Second); sleepUntil(ctx, next) != nil {
				return
			}
		}
	}()
	return func() {
		cancel()
		w.eachMachine(names, func(m *machine) { m.slow.Store(0) })
	}, nil
}

// Simulated clocks must stay within these years. Outside them, a time.Time loses its monotonic
// reading.
const (
	firstYear = 1971
	lastYear  = 2150
)

// assignClocks gives each machine its own clock if the scenario has a clock fault, and reports
// whether there is such a fault. It must be called before anything reads the time.
func assignClocks(s *scenario.Scenario) (bool, error) {
	for i := range s.Faults {
		if s.Faults[i].Clock != nil {
			return true, exact.UseClocks()
		}
	}
	return false, nil
}

// clock returns the time on the machine's own clock.
func (m *machine) clock() (t time.Time) {
	exact.As(m.number, func() { t = time.Now() })
	return t
}

// skewClock steps the wall clocks of machines and makes them drift until the fault ends. Timers and
// monotonic time are unaffected.
func (w *World) skewClock(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	c := f.Clock
	var err error
	w.eachMachine(names, func(m *machine) {
		if y := m.clock().Add(c.Jump).Year(); y < firstYear || y > lastYear {
			err = fmt.Errorf("the clock of %s would be out of range (year %d)", m.name, y)
			return
		}
		exact.SetClock(m.number, c.Jump, c.DriftPPM)
		w.truth.note(m.name, "clock", "set to %s", m.clock().UTC().Format(time.DateTime))
	})
	return func() {
		w.eachMachine(names, func(m *machine) { exact.SetClock(m.number, 0, 0) })
	}, err
}
