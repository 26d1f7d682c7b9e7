package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/update"
)

// pid returns the program's process ID, or 0 before it has started.
func (r *loneRobot) pid() int {
	data, err := os.ReadFile(filepath.Join(r.cfg.Dir, "slots", "app", "pid"))
	if errors.Is(err, fs.ErrNotExist) {
		return 0
	}
	require.NoError(r.t, err)
	var f struct{ Pid int }
	require.NoError(r.t, json.Unmarshal(data, &f))
	return f.Pid
}

// ended reports whether a process has exited.
func ended(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	_, state, _ := strings.Cut(string(stat), ") ")
	return err != nil || strings.HasPrefix(state, "Z")
}

// An ordinary systemd unit stops the daemon and the program together. That does not fail the trial,
// which continues after the restart without losing an attempt.
func TestRestartOfDaemonAndProgramDoesNotFailATrial(t *testing.T) {
	t.Parallel()
	r := newLoneRobot(t)
	r.onTrial("exec sleep 600")
	r.rec.TrialLeft, r.rec.HealthyDeadline = 600, 600
	stop := r.start()
	r.until("1.1.0 runs", func(component.Snapshot) bool { return r.pid() > 0 && strings.Contains(r.ran(), "1.1.0") })
	pid := r.pid()
	require.NoError(t, syscall.Kill(pid, syscall.SIGTERM))
	require.NoError(t, r.node.Leave(context.Background()))
	stop()
	require.Eventually(t, func() bool { return ended(pid) }, time.Minute, time.Millisecond, "systemd starts nothing before all have ended")
	rec, err := r.disk.Load()
	require.NoError(t, err)
	require.Equal(t, member.Trial, rec.Phase)
	require.EqualValues(t, 2, rec.Attempts, "the start was not given back")

	r.rec = rec
	r.start()
	r.until("1.1.0 runs again", func(component.Snapshot) bool { return r.ran() == "1.1.0\n1.1.0\n" })
	require.Equal(t, member.Trial, r.node.programs.Components()[0].Status().Phase)
	h := r.node.programs.Components()[0].Health()
	require.Equal(t, member.Deferred, h.Result, "others would count it as lost")
	require.Equal(t, "on trial again: it was off meanwhile", h.Reason)
	require.Empty(t, rec.Failed)
	require.Equal(t, update.B, rec.Into)
}

// A technician stops the program before reaching into the robot's arm. It stays stopped across a
// daemon restart and a manual rollback, and the status and the report give the reason. When the
// technician starts it, the earlier release runs.
func TestStoppedByHandStaysStopped(t *testing.T) {
	t.Parallel()
	r := newLoneRobot(t)
	d := installtest.New(filepath.Join(r.cfg.Dir, "slots"), nil)
	r.cfg.Components = []Component{{Installer: d, Watches: []install.Watch{{Name: "health", Prober: d, Every: 10 * time.Millisecond, FailAfter: 1}}}}
	b := r.rec.Slots[update.A]
	b.Release = manifest.Ref{Version: "1.1.0", Counter: 2, Digest: manifest.Sum([]byte("1.1.0"))}
	r.rec.Slots[update.B], r.rec.Committed, r.rec.Current = b, update.B, update.B
	require.NoError(t, d.Activate(t.Context(), install.Payload{Slot: update.B, Release: b.Release}, false))
	stop := r.start()
	r.until("health", func(s component.Snapshot) bool { return s.Healthy > 0 })

	const why = "stopped by hand: start it when you are clear of the arm"
	d.ByHand(t.Context(), false)
	r.until("the reason", func(s component.Snapshot) bool { return s.Stopped == why })
	h := r.node.programs.Components()[0].Health()
	require.Equal(t, member.Deferred, h.Result)
	require.Equal(t, why, h.Reason)
	require.NotZero(t, h.Healthy, "what it was well before is lost")
	require.Equal(t, why, r.node.Status().Here[0].Reason)
	require.Zero(t, h.Crashes)
	require.NoError(t, r.node.Leave(t.Context()))
	stop()

	var err error
	r.rec, err = r.disk.Load()
	require.NoError(t, err)
	r.start()
	r.until("the reason after a restart", func(s component.Snapshot) bool { return s.Stopped == why })
	<-r.node.cluster.Loaded() // a rollback has no trial before that
	_, err = r.node.Rollback(t.Context(), "", "it drifts")
	require.NoError(t, err)
	r.until("back", func(s component.Snapshot) bool { return s.Phase == member.Trial && s.Running.Version == "1.0.0" })
	require.Len(t, d.Starts(), 1, "something started it")

	d.ByHand(t.Context(), true)
	r.until("health", func(s component.Snapshot) bool {
		return s.Healthy > 0 && s.Stopped == "" && s.Running.Version == "1.0.0"
	})
	found, err := d.Find(t.Context())
	require.NoError(t, err)
	require.Equal(t, update.A, found.Slot)
	require.Len(t, d.Starts(), 1, "it was started twice")
}

// A person stops a program that systemd does not manage. All its processes have exited when
// SetProgram returns, and it stays stopped across a daemon restart.
func TestAProgramIsStoppedAndStarted(t *testing.T) {
	t.Parallel()
	r := newLoneRobot(t)
	stop := r.start()
	r.until("it runs", func(component.Snapshot) bool { return r.pid() > 0 && r.ran() != "" })
	pid := r.pid()
	_, err := r.node.SetProgram(t.Context(), ProgramRequest{Action: "pause"})
	require.ErrorIs(t, err, ErrRequest)
	c, err := r.node.SetProgram(t.Context(), ProgramRequest{Action: "stop"})
	require.NoError(t, err)
	require.Equal(t, "stopped by hand: starling program start", c.Stopped)
	require.ErrorIs(t, syscall.Kill(pid, 0), syscall.ESRCH, "it runs")
	stop()

	r.rec, err = r.disk.Load()
	require.NoError(t, err)
	stop = r.start()
	r.until("the reason after a restart", func(s component.Snapshot) bool { return s.Stopped == c.Stopped })
	require.Equal(t, "1.0.0\n", r.ran())
	c, err = r.node.SetProgram(t.Context(), ProgramRequest{Action: "start"})
	require.NoError(t, err)
	require.Empty(t, c.Stopped)
	r.until("it runs again", func(component.Snapshot) bool { return r.ran() == "1.0.0\n1.0.0\n" })

	// A reboot clears the stop.
	_, err = r.node.SetProgram(t.Context(), ProgramRequest{Action: "stop"})
	require.NoError(t, err)
	stop()
	require.NoError(t, statedir.Save(r.node.cluster.Dir.Path("state", "app", "stopped"), map[string]string{"boot": "another", "reason": c.Stopped}))
	r.rec, err = r.disk.Load()
	require.NoError(t, err)
	r.start()
	r.until("it runs after a boot", func(component.Snapshot) bool { return r.ran() == "1.0.0\n1.0.0\n1.0.0\n" })

	// The program is stopped even if the stop cannot be written to disk.
	pid = r.pid()
	require.NoError(t, os.MkdirAll(filepath.Join(r.node.cluster.Dir.Path("state", "app", "stopped"), "in the way"), 0o700))
	_, err = r.node.SetProgram(t.Context(), ProgramRequest{Action: "stop"})
	require.ErrorContains(t, err, "app is stopped, but starts again if starlingd is restarted")
	require.False(t, r.node.programs.Components()[0].Status().Up)
	require.ErrorIs(t, syscall.Kill(pid, 0), syscall.ESRCH, "it runs")
}
