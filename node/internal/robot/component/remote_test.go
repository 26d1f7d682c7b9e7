package component

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// remoteReason is longer than the reason in a health report.
const remoteReason = "stopped remotely by alexandra: starling program start warehouse-north-07 --component app"

var allActions = []control.Action{control.Stop, control.Start, control.Restart}

// A controlled is a running program whose node can be restarted.
type controlled struct {
	*supervised
	stop func()
}

func controlTest(t *testing.T, mode install.GateMode, test func(*testing.T, *controlled)) {
	synctest.Test(t, func(t *testing.T) {
		c := &controlled{supervised: supervise(t)}
		var err error
		c.runner.cfg.Gate, err = install.NewGate(mode, filepath.Join(t.TempDir(), "gate"))
		require.NoError(t, err)
		c.start()
		defer func() { c.stop() }()
		c.reports(time.Minute, member.ProgramRunning)
		test(t, c)
	})
}

func (c *controlled) start() {
	ctx, cancel := context.WithCancel(c.t.Context())
	done := make(chan error)
	go func() { done <- c.runner.Run(ctx) }()
	c.stop = func() {
		cancel()
		require.NoError(c.t, <-done)
	}
	synctest.Wait()
}

func (c *controlled) restartNode() {
	c.stop()
	old := c.runner
	r, err := New(old.cfg, old.env, old.node)
	require.NoError(c.t, err)
	c.runner, r.u = r, update.New(old.u.Record(), old.cfg.Update)
	c.start()
}

func (c *controlled) control(a control.Action) error {
	defer synctest.Wait()
	return c.runner.Control(c.t.Context(), a, legacy.ParseReport(remoteReason))
}

func (c *controlled) requireStarts(n int, running bool) {
	c.t.Helper()
	time.Sleep(time.Minute)
	_, runs := c.driver.Running()
	require.Equal(c.t, running, runs)
	require.Len(c.t, c.driver.Starts(), n)
}

func TestRemoteRestartsAreNoCrashes(t *testing.T) {
	controlTest(t, install.GateNone, func(t *testing.T, c *controlled) {
		for range 2 * update.CrashLoop {
			require.NoError(t, c.control(control.Restart))
			require.NoError(t, c.runner.AwaitRunning(t.Context()))
		}
		require.ErrorIs(t, c.control(control.Start), ErrUnchanged)
		c.requireStarts(1+2*update.CrashLoop, true)
		h := c.reports(0, member.ProgramRunning)
		require.Equal(t, member.Good, h.Result)
		require.Zero(t, h.Crashes)
	})
}

func TestAwaitRunningNamesTheFailure(t *testing.T) {
	for want, b := range map[string]installtest.Behaviour{
		"app is down: exit status 1": {ExitAfter: time.Second},
		"did not start":              {FailStart: "no such file"},
		"app is unhealthy":           {Unwell: true},
	} {
		controlTest(t, install.GateNone, func(t *testing.T, c *controlled) {
			c.behaviour.Store(&b)
			require.NoError(t, c.control(control.Restart))
			require.ErrorContains(t, c.runner.AwaitRunning(t.Context()), want)
		})
	}
}

func TestRemoteStopLastsUntilAStartOrAReboot(t *testing.T) {
	for name, end := range map[string]func(*controlled){
		"remote start": func(c *controlled) { require.NoError(c.t, c.control(control.Start)) },
		"local start":  func(c *controlled) { require.NoError(c.t, c.runner.Start(c.t.Context())) },
		"reboot": func(c *controlled) {
			require.NoError(c.t, statedir.Save(c.runner.remoteMarkerPath(), stopMarker{Boot: "earlier", Reason: remoteReason}))
			c.restartNode()
		},
	} {
		t.Run(name, func(t *testing.T) {
			controlTest(t, install.GateNone, func(t *testing.T, c *controlled) {
				require.NoError(t, c.control(control.Stop))
				for range 2 {
					h := c.reports(time.Hour, member.ProgramStopped)
					require.Equal(t, member.Deferred, h.Result)
					require.Equal(t, remoteReason, c.runner.Status().ProgramCause)
					require.ErrorIs(t, c.control(control.Stop), ErrUnchanged)
					require.ErrorIs(t, c.control(control.Restart), ErrStoppedRemotely)
					c.restartNode()
				}
				c.requireStarts(1, false)
				end(c)
				c.requireStarts(2, true)
				require.NoFileExists(t, c.runner.remoteMarkerPath())
				require.NoError(t, c.control(control.Restart))
			})
		})
	}
}

func TestRemoteCommandsNeverOverrideAPerson(t *testing.T) {
	for name, stop := range map[string]func(*controlled){
		"command": func(c *controlled) { require.NoError(c.t, c.runner.Stop(c.t.Context(), true)) },
		"driver":  func(c *controlled) { c.driver.ByHand(c.t.Context(), false) },
	} {
		for _, stoppedRemotely := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				controlTest(t, install.GateNone, func(t *testing.T, c *controlled) {
					if stoppedRemotely {
						require.NoError(t, c.control(control.Stop))
					}
					stop(c)
					for range 2 {
						for _, a := range allActions {
							require.ErrorIs(t, c.control(a), ErrStoppedLocally, a)
						}
						c.restartNode()
					}
					c.requireStarts(1, false)
					require.NoError(t, c.runner.Start(t.Context()))
					c.requireStarts(2, true)
				})
			})
		}
	}
}

// A lateDriver calls a function whenever the Runner asks for a manual stop, and reports its result.
type lateDriver struct {
	*installtest.Driver
	stopping func() bool
}

func (d *lateDriver) Stopping(context.Context) bool { return d.stopping() }

func TestRemoteCommandsCheckAgainAtTheLastMoment(t *testing.T) {
	controlTest(t, install.GateNone, func(t *testing.T, c *controlled) {
		d := &lateDriver{c.driver, func() bool { return true }} // it has not reported the stop yet
		c.stop()
		c.runner.cfg.Installer, c.stop = d, func() {}
		c.restartNode()
		require.ErrorIs(t, c.control(control.Stop), ErrStoppedLocally)

		calls := 0
		d.stopping = func() bool {
			if calls++; calls == 2 { // after the hooks
				require.ErrorIs(t, c.control(control.Restart), ErrBusy)
				require.NoError(t, c.runner.Stop(t.Context(), true))
			}
			return false
		}
		require.ErrorIs(t, c.control(control.Stop), ErrStoppedLocally)
		require.ErrorIs(t, c.control(control.Start), ErrStoppedLocally)
	})
}

func TestRemoteCommandsRespectAHold(t *testing.T) {
	controlTest(t, install.GateHold, func(t *testing.T, c *controlled) {
		lock := c.runner.Gate()
		require.NoError(t, lock.Hold("mission", time.Hour, "airborne"))
		require.ErrorContains(t, c.control(control.Restart), "held by mission: airborne")
		require.ErrorIs(t, c.control(control.Stop), ErrLocked)
		c.requireStarts(1, true)

		require.NoError(t, lock.Release("mission"))
		require.NoError(t, c.control(control.Stop))
		require.NoError(t, lock.Hold("door", time.Hour, "open"))
		require.ErrorIs(t, c.control(control.Start), ErrLocked)
		c.requireStarts(1, false)
	})
}

func TestOnlyARemoteStartNeedsNoPermit(t *testing.T) {
	controlTest(t, install.GatePermit, func(t *testing.T, c *controlled) {
		c.behave(installtest.Behaviour{Unwell: true})
		c.reports(time.Hour, member.ProgramUnhealthy)
		require.ErrorIs(t, c.control(control.Restart), ErrNoPermit)
		require.ErrorIs(t, c.control(control.Stop), ErrNoPermit)

		require.NoError(t, c.runner.Gate().Grant("dock", time.Second))
		require.NoError(t, c.control(control.Stop))
		c.requireStarts(1, false)
		require.NoError(t, c.control(control.Start))
		c.requireStarts(2, true)
	})
}

func TestReportsDistinguishAMissingPermitFromAHold(t *testing.T) {
	for _, mode := range []install.GateMode{install.GatePermit, install.GateHold} {
		controlTest(t, mode, func(t *testing.T, c *controlled) {
			if mode == install.GateHold {
				require.NoError(t, c.runner.Gate().Hold("mission", install.MaxLease, "airborne"))
			}
			require.False(t, c.runner.Health().NeedsPermit())
			c.behave(installtest.Behaviour{Unwell: true})
			c.reports(time.Hour, member.ProgramUnhealthy)
			h := c.runner.Health()
			require.True(t, h.Held)
			require.Equal(t, mode == install.GatePermit, h.NeedsPermit())
			require.Zero(t, h.HealthyBefore())
		})
	}
}

func TestRemoteCommandsLeaveATrialAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &controlled{supervised: supervise(t)}
		rec := c.runner.u.Record()
		rec.Phase, rec.HasCommitted, rec.Target = member.Trial, false, rec.Slots[update.A].Release
		rec.Attempts, rec.TrialLeft, rec.MinHealthy, rec.HealthyDeadline = 3, 900, 600, 900
		c.runner.u = update.New(rec, update.Config{})
		c.start()
		defer c.stop()
		require.ErrorIs(t, c.control(control.Restart), ErrSwitching)
		require.ErrorIs(t, c.control(control.Stop), ErrSwitching)
		c.requireStarts(1, true)
	})
}
