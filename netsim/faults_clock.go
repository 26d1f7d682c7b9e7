package netsim

import (
	"context"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/scenario"
)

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
