package update

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

// withLocalFault makes v2 the active release of a robot that runs v1, and gives both releases the
// same fault.
func (w *world) withLocalFault(b behaviour) *world {
	w.withBaseline().order = func() []Event { return []Event{activeNow("v2", 2, 1)} }
	w.behaves[variant("v1").Manifest], w.behaves[variant("v2").Manifest] = b, b
	w.mostTrials, w.quiet = 20, 10*time.Minute
	return w
}

// count returns how many actions of type T the world has executed.
func count[T Action](w *world) (n int) {
	for _, c := range w.story {
		for _, a := range c.actions {
			if _, ok := a.(T); ok {
				n++
			}
		}
	}
	return n
}

var localFaults = map[string]behaviour{"exits": {exits: true}, "unhealthy": {unwell: true}, "does not start": {noStart: true}}

func TestRobotRecoversAfterRepair(t *testing.T) {
	for name, fault := range localFaults {
		t.Run(name, func(t *testing.T) {
			fault.until = 10 * time.Hour // the next scheduled retry is many hours later
			w := newWorld(t, -1, false).withLocalFault(fault)
			defer w.tell()
			w.quiet = fault.until
			w.play(fault.until)
			require.Contains(t, w.u.Status().Reason, "retry in 24h: ")

			w.play(3 * time.Minute)
			w.settled("after the repair")
			require.Equal(t, "v2", w.runs())
		})
	}
}

func TestRobotRecoversAfterRepairWhileSwitchedOff(t *testing.T) {
	w := newWorld(t, -1, false).withLocalFault(behaviour{exits: true, until: 30 * time.Minute})
	defer w.tell()
	w.play(30 * time.Minute)
	w.running = false
	w.boot()
	w.play(2 * time.Minute)
	w.settled("after the repair")
	require.Equal(t, "v2", w.runs())
}

func TestRetriesOfTwoFailingReleasesRarelyWrite(t *testing.T) {
	w := newWorld(t, -1, false).withLocalFault(behaviour{exits: true})
	w.play(3 * 24 * time.Hour)
	trials := 1 + MaxRetries + 2
	require.Equal(t, trials, w.trials[variant("v2").Manifest])
	require.Equal(t, 1, count[Fetch](w))
	require.LessOrEqual(t, count[Save](w), 8*trials)
}

func TestFaultyReleaseIsNotRetriedOnceThePreviousReleaseWorks(t *testing.T) {
	w := newWorld(t, -1, false).withLocalFault(behaviour{exits: true, until: 50 * time.Second})
	w.behaves[variant("v2").Manifest] = behaviour{exits: true}
	w.quiet = 2 * time.Hour
	w.play(w.quiet)
	w.settled("at the end")
	require.Equal(t, 2, w.trials[variant("v2").Manifest])
	require.Equal(t, "program ended: exit status 1", w.u.Status().Reason)
}

func TestNoAutomaticRetry(t *testing.T) {
	for name, e := range map[string]Event{
		"during a rollout":        wants("v2", 2, 1),
		"of an unwanted release":  Unwanted{"blocked, pinned or frozen"},
		"while the gate is shut":  GateClosed{Reason: "airborne"},
		"after a manual rollback": Back{Reason: "by hand", ByHand: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, -1, false).withLocalFault(behaviour{exits: true})
			w.play(45 * time.Second)
			require.True(t, w.u.isRetryDue())
			w.later(e)
			w.play(time.Hour)
			require.Equal(t, 1, w.trials[variant("v2").Manifest])
			require.Equal(t, member.Failed, w.u.Status().Result)
		})
	}
}
