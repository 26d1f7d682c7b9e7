package netsim

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// The run starts ten minutes before Berlin's clocks go back from 03:00 to 02:00. The plan's window is
// therefore open from minute 3 to 4 in summer time, and from minute 15 to 22 in winter time.
const windowScenario = `
name: window
about: A test.
seed: 5
duration: 30m
fleet: [{name: cart, count: 7}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 64KiB}]
story:
  - {at: 2m, ship: {version: "1.1", window: "02:53-02:54, 02:05-02:12 Europe/Berlin", first: cart-5, soak: 90s, wave_soak: 5s, final_soak: 5s, waves: [100%]}}
  - {at: 26m, rollback: {reason: it must not wait}}
faults: [{at: 80s, for: 5s, pick: cart-6 cart-7, switch_off: {}}]
expect: {active: "1.0", reverted: "1.1"}
`

// No robot is in a batch, because the plan's window stays closed.
const earlyClockScenario = `
name: early-clock
about: A test.
seed: 5
duration: 6m
fleet: [{name: cart, count: 7}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 64KiB}]
story:
  - {at: 4m, ship: {version: "1.1", window: "22:00-05:00 UTC", first: cart-5, waves: [15%, 30%, 100%]}}
faults: [{at: 80s, for: 5s, pick: cart-4 cart-6 cart-7, switch_off: {}}]
`

func TestClockProblemShowsBeforeTheWindowOpens(t *testing.T) {
	slowtest.Skip(t)
	defer func(was time.Time) { Start = was }(Start) // parallel tests start later
	Start = time.Date(2026, 10, 25, 12, 0, 0, 0, time.UTC)

	warned := map[string]string{} // by viewer and minute
	runPrepared(t, earlyClockScenario, nil, func(w *World) {
		time.AfterFunc(70*time.Second, func() { // the fault restarts these robots
			w.mu.Lock()
			defer w.mu.Unlock()
			w.byName["cart-6"].cfg.Window = "22:00-05:00 UTC"
			for _, name := range []string{"cart-4", "cart-6", "cart-7"} {
				w.byName[name].cfg.ClockSynchronized = func() bool { return false }
			}
		})
		w.watch = func(all []Watched) {
			at := time.Since(Start).Truncate(time.Minute)
			if _, seen := warned[at.String()]; seen || at != 3*time.Minute && at != 5*time.Minute {
				return
			}
			warned[at.String()] = ""
			for i, n := range all {
				st := n.Node.Status()
				viewer := string(st.Self.ID)
				if i == 0 {
					viewer = "laptop"
				}
				for _, x := range st.Warnings {
					warned[viewer+" "+at.String()] += x.Text
				}
			}
		}
	})
	const own = "cart-6 cannot keep to an update window: the clock is not synchronized"
	require.Equal(t, own, warned["laptop 3m0s"])
	require.Equal(t, own, warned["cart-6 3m0s"])
	for _, robot := range []string{"cart-4", "cart-6", "cart-7"} {
		require.Contains(t, warned["laptop 5m0s"], robot)
	}
}

func TestUpdateWindowAcrossDaylightSaving(t *testing.T) {
	slowtest.Skip(t)
	defer func(was time.Time) { Start = was }(Start) // parallel tests start later
	Start = time.Date(2026, 10, 25, 0, 50, 0, 0, time.UTC)

	status, explained, warned := map[time.Duration]string{}, map[time.Duration]string{}, map[time.Duration][]string{}
	s := runPrepared(t, windowScenario, nil, func(w *World) {
		time.AfterFunc(70*time.Second, func() { // the fault restarts these robots
			w.mu.Lock()
			defer w.mu.Unlock()
			w.byName["cart-6"].cfg.Window = "01:08-02:00 UTC" // from minute 18
			w.byName["cart-7"].cfg.ClockSynchronized = func() bool { return time.Since(Start) > 23*time.Minute }
		})
		w.watch = func(all []Watched) {
			at := time.Since(Start).Truncate(time.Minute)
			if _, seen := status[at]; seen || at < 3*time.Minute {
				return
			}
			laptop := all[0].Node
			st := laptop.Status()
			status[at] = st.Rollout.Text
			for _, x := range st.Warnings {
				warned[at] = append(warned[at], x.Code)
			}
			if x, err := laptop.Explain("cart-7"); err == nil {
				explained[at] = x.Text
			}
		}
	})
	require.Empty(t, s.report.Violations)
	require.Empty(t, s.report.Unmet)

	const m = time.Minute
	switched := func(robot, version string, from, to time.Duration) {
		t.Helper()
		var at []time.Duration
		for _, n := range s.notes(robot, "phase") {
			if strings.HasPrefix(n.Text, "trial "+version) && n.At > 2*m {
				at = append(at, n.At)
			}
		}
		require.Len(t, at, 1, robot)
		require.True(t, from <= at[0] && at[0] < to, "%s activated %s after %s", robot, version, at[0])
	}
	require.Less(t, s.first("cart-5", "phase", "staged 1.1").At, 3*m, "downloads do not wait")
	switched("cart-5", "1.1", 3*m, 3*m+15*time.Second)
	for _, robot := range []string{"cart-1", "cart-2", "cart-3", "cart-4"} {
		require.Less(t, s.first(robot, "phase", "staged 1.1").At, 3*m)
		switched(robot, "1.1", 15*m, 17*m)
		switched(robot, "1.0", 26*m, 27*m)
	}
	switched("cart-6", "1.1", 18*m, 18*m+15*time.Second)
	for _, n := range s.notes("cart-7", "phase") { // it may not catch up outside the window either
		require.NotContains(t, n.Text, "trial 1.1")
	}

	require.Equal(t, "Rollout 1 (app 1.1): wave 1: waiting for the update window, opens at Sun 2026-10-25 02:05 CET", status[14*m])
	require.Equal(t, "Rollout 1 (app 1.1): wave 1: waiting for the update window of cart-6 (cart-6: opens at Sun 2026-10-25 02:08 CET)", status[17*m])
	require.Contains(t, status[21*m], "completed with 1 robot pending (cart-7)")
	require.Equal(t, "cart-7 cannot keep to the update window, and does not activate 1.1: the clock is not synchronized", explained[17*m])
	require.Equal(t, "cart-7 is ready to activate 1.1 and is waiting for the update window, opens at Sun 2026-10-25 02:53 CET", explained[25*m])
	for at := 3 * m; at <= 22*m; at += m {
		require.Equal(t, []string{"window_unusable"}, warned[at], at)
	}
	require.Empty(t, warned[25*m])
}
