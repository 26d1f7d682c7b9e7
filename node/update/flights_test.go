package update

import (
	"fmt"
	"math/rand"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

// fly runs the robot for d and then powers it off, after a clean shutdown if inOrder is set.
func (w *world) fly(d time.Duration, inOrder bool) {
	w.play(d)
	if inOrder && w.u != nil {
		w.step(Leaving{})
		w.step(PayloadExited{Slot: w.slot, Reason: "signal: terminated"}) // ignored after Leaving
	}
	w.running = false
	w.boot()
}

// failed returns the reports of a failed release.
func (w *world) failed() (out []string) {
	for _, c := range w.story {
		for _, a := range c.actions {
			if r, ok := a.(Report); ok && r.Status.Result == member.Failed {
				out = append(out, r.Status.String())
			}
		}
	}
	return out
}

// TestShortFlightsDoNotFailAGoodRelease runs a good release through dozens of short flights, during
// its trial and after its commit. Each ends with a clean shutdown at any moment, or with a power loss
// after the payload has become healthy.
func TestShortFlightsDoNotFailAGoodRelease(t *testing.T) {
	for seed := range int64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewSource(seed))
			w := newWorld(t, -1, false).withBaseline()
			defer w.tell()
			w.quiet = time.Hour
			w.order = func() []Event { return []Event{wants("v2", 2, 1)} }
			for range 40 {
				switch {
				case seed%3 == 0: // switched off right after power-on
					w.fly(time.Duration(rng.Intn(10))*time.Second, true)
				case rng.Intn(2) == 0:
					w.fly(time.Duration(rng.Intn(60))*time.Second, true)
				default:
					w.fly(time.Duration(30+rng.Intn(600))*time.Second, false)
				}
			}
			w.play(time.Hour)
			require.Empty(t, w.failed())
			require.Equal(t, "v2", w.runs())
			require.Equal(t, member.Committed, w.u.Record().Phase)
		})
	}
}

// TestReleaseThatHangsTheMachineIsRolledBack checks that such a release is rolled back, whether it hangs
// the machine early in its trial, late in its trial, or only after its commit.
func TestReleaseThatHangsTheMachineIsRolledBack(t *testing.T) {
	for _, c := range []struct {
		after time.Duration
		boots int // at most
	}{{time.Second, MaxAttempts}, {5 * time.Second, MaxAttempts}, {15 * time.Second, 10}} {
		t.Run(c.after.String(), func(t *testing.T) {
			w := newWorld(t, -1, false).withBaseline()
			defer w.tell()
			w.mostTrials, w.quiet = 100, time.Hour
			w.order = func() []Event { return []Event{wants("v2", 2, 1)} }
			w.behaves[variant("v2").Manifest] = behaviour{hangs: c.after}
			w.play(time.Hour)
			w.settled("at the end")
			require.Equal(t, "v1", w.runs())
			require.NotEmpty(t, w.failed())
			require.LessOrEqual(t, starts(w, B), c.boots)
		})
	}
	t.Run("once committed", func(t *testing.T) {
		w := newWorld(t, -1, false).withBaseline()
		defer w.tell()
		w.order = func() []Event { return []Event{wants("v2", 2, 1)} }
		w.play(10 * time.Minute)
		require.Equal(t, "v2", w.runs())
		w.behaves[variant("v2").Manifest] = behaviour{hangs: time.Second}
		w.quiet = time.Hour
		w.fly(0, false)
		w.play(time.Hour)
		w.settled("at the end")
		require.Equal(t, "v1", w.runs())
		require.Contains(t, w.u.Status().Reason, "5 failed boots")
	})
}

// Power cuts do not fail a release that was healthy each time, however little of the deadline they leave.
func TestRepeatedPowerCutsDoNotFailAHealthyTrial(t *testing.T) {
	for _, c := range []struct{ flight, minHealthy, deadline time.Duration }{
		{15 * time.Second, time.Minute, 15 * time.Minute},
		{15 * time.Second, 10 * time.Minute, 15 * time.Minute},
		{9 * time.Minute, 10 * time.Minute, 15 * time.Minute},
		{50 * time.Second, time.Minute, 90 * time.Second},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			w := newWorld(t, -1, false).withBaseline()
			defer w.tell()
			w.quiet = time.Hour
			order := wants("v2", 2, 1)
			order.MinHealthy, order.HealthyDeadline = c.minHealthy, c.deadline
			w.order = func() []Event { return []Event{order} }
			for range 7 {
				w.fly(c.flight, false)
			}
			require.Equal(t, member.Trial, w.u.Record().Phase)
			w.play(time.Hour)
			require.Empty(t, w.failed())
			require.Equal(t, "v2", w.runs())
		})
	}
}

// A release that shuts the machine down cleanly before it is healthy must not stay on trial for ever.
func TestReleaseThatRebootsTheMachineIsRolledBack(t *testing.T) {
	w := newWorld(t, -1, false).withBaseline()
	defer w.tell()
	w.order = func() []Event { return []Event{wants("v2", 2, 1)} }
	for boots := 0; len(w.failed()) == 0; boots++ {
		require.Less(t, boots, 200)
		for w.round(); len(w.queue) > 0; {
			w.round()
		}
		w.now = w.now.Add(time.Minute) // no probe has a result
		w.step(Leaving{})
		w.running = false
		w.boot()
	}
}

// starts counts how often a slot was started.
func starts(w *world, s Slot) (n int) {
	for _, c := range w.story {
		for _, a := range c.actions {
			switch a := a.(type) {
			case Switch:
				if a.To == s {
					n++
				}
			case Start:
				if a.Slot == s {
					n++
				}
			}
		}
	}
	return n
}

// TestPowerCutLateInAShortTrial cuts the power when the deadline no longer allows a full trial.
func TestPowerCutLateInAShortTrial(t *testing.T) {
	w := newWorld(t, -1, false).withBaseline()
	defer w.tell()
	w.quiet = time.Hour
	tight := wants("v2", 2, 1)
	tight.MinHealthy, tight.HealthyDeadline = 10*time.Minute, 15*time.Minute
	w.order = func() []Event { return []Event{tight} }
	w.fly(9*time.Minute, false)
	require.Equal(t, member.Trial, w.u.Record().Phase)
	w.play(time.Hour)
	require.Empty(t, w.failed())
	require.Equal(t, "v2", w.runs())
}
