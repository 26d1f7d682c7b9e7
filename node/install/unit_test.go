package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/update"
)

// A fakeSystemd simulates systemctl for one unit.
type fakeSystemd struct {
	t     *testing.T
	mu    sync.Mutex
	clock int64 // microseconds since boot
	unit  map[string]string
	flag  map[string]string // properties of the marker target
	calls []string          // all calls except show
	fails string            // the verb that times out
	amid  func()            // if not nil, runs just before the driver's next restart
}

func newSystemd(t *testing.T) *fakeSystemd {
	return &fakeSystemd{t: t, clock: 1000, unit: map[string]string{"LoadState": "loaded", "ActiveState": "inactive", "SubState": "dead", "Result": "success", "NRestarts": "0"}, flag: map[string]string{}}
}

// set sets properties of the unit.
func (s *fakeSystemd) set(kv ...string) {
	s.clock++
	for i := 0; i < len(kv); i += 2 {
		s.unit[kv[i]] = kv[i+1]
	}
}

// begins starts the unit.
func (s *fakeSystemd) begins() {
	s.set("ActiveState", "active", "SubState", "running", "Result", "success", "InvocationID", fmt.Sprint("run-", s.clock))
	s.allows()
}

func (s *fakeSystemd) allows() {
	s.flag["ActiveState"], s.flag["InactiveExitTimestampMonotonic"] = "active", fmt.Sprint(s.clock)
}

func (s *fakeSystemd) runs() bool { return s.unit["ActiveState"] == "active" }

// stop simulates "systemctl stop".
func (s *fakeSystemd) stop() {
	s.flag["ActiveState"] = "inactive"
	if s.runs() {
		s.set("ActiveState", "inactive", "SubState", "dead", "ExecMainCode", "2", "ExecMainStatus", "15")
	} else if s.unit["SubState"] == "auto-restart" {
		s.set("ActiveState", "inactive", "SubState", "dead")
	}
}

// by runs f with the lock held, to simulate a manual action.
func (s *fakeSystemd) by(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// dies makes the unit exit on its own. again simulates Restart=always.
func (s *fakeSystemd) dies(status string, again bool) { s.by(func() { s.ends(status, again) }) }

func (s *fakeSystemd) ends(status string, again bool) {
	result, state := "exit-code", "failed"
	if status == "0" {
		result, state = "success", "inactive"
	}
	s.set("ExecMainCode", "1", "ExecMainStatus", status, "Result", result, "ActiveState", state, "SubState", "dead")
	if again {
		s.set("NRestarts", fmt.Sprint(unit.State(s.unit).Number("NRestarts")+1))
		s.begins()
	}
}

func (s *fakeSystemd) ctl(_ context.Context, args ...string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if args[0] == "show" {
		var out strings.Builder
		for k, v := range s.unit {
			fmt.Fprintf(&out, "%s=%s\n", k, v)
		}
		out.WriteString("\n")
		for k, v := range s.flag {
			fmt.Fprintf(&out, "%s=%s\n", k, v)
		}
		return []byte(out.String()), nil
	}
	if args[0] == "reset-failed" && s.amid != nil {
		s.amid()
		s.amid = nil
	}
	if args[0] == s.fails {
		return nil, errors.New("Connection timed out")
	}
	s.calls = append(s.calls, strings.Join(args, " "))
	switch args[len(args)-1] {
	case "nav.service":
	case "starling-nav-allowed.target":
		s.allows()
		return nil, nil
	default:
		return nil, nil
	}
	if text := unit.State(s.unit).LoadError(); text != "" && args[0] == "restart" {
		return nil, errors.New(text)
	}
	switch args[0] {
	case "restart":
		s.stop()
		s.unit["NRestarts"] = "0"
		s.begins()
	case "stop":
		s.stop()
	}
	return nil, nil
}

func (s *fakeSystemd) driver(root string) *Unit {
	d, err := NewUnit(UnitConfig{
		Root: root, Component: "app", Unit: "nav.service", Every: time.Millisecond, Systemctl: s.ctl,
		UnitDirs: []string{filepath.Join(root, "etc"), filepath.Join(root, "run")},
	})
	require.NoError(s.t, err)
	return d
}

// watch runs the driver until the test ends.
func (s *fakeSystemd) watch(d *Unit) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- d.Run(ctx) }()
	s.t.Cleanup(func() {
		cancel()
		require.NoError(s.t, <-done)
	})
}

func TestUnit(t *testing.T) {
	s := newSystemd(t)
	d := s.driver(t.TempDir())
	require.Error(t, d.Start(bounded(t), Payload{Slot: update.B}), "the link does not point there")
	require.NoError(t, d.Activate(bounded(t), Payload{Slot: update.B}, false))
	f, err := d.Find(bounded(t))
	require.NoError(t, err)
	require.Equal(t, Found{Linked: true, Link: update.B, Running: true, Slot: update.B}, f)
	s.by(func() { s.stop(); s.begins() })
	f, err = s.driver(filepath.Dir(d.dir)).Find(bounded(t))
	require.NoError(t, err)
	require.True(t, f.Running && f.Anew, "systemd has started it")
	require.NoError(t, d.Activate(bounded(t), Payload{Slot: update.B}, false))
	calls := s.calls[:5]
	s.watch(d)
	s.dies("3", false)
	require.Equal(t, Exit{Slot: update.B, Code: 3, Reason: "exit status 3", Log: "journalctl -u nav.service"}, <-d.Exited())
	require.Equal(t, []string{
		"daemon-reload", "start starling-app.target", "reset-failed nav.service", "restart nav.service", "start starling-app.target",
	}, calls)
	_, err = NewUnit(UnitConfig{Root: t.TempDir(), Component: "app", Unit: "--now"})
	require.Error(t, err)
}

// A manually stopped unit stays stopped, for this driver and the next one. The driver's own stops
// do not count as manual.
func TestUnitStoppedByHand(t *testing.T) {
	s, root := newSystemd(t), t.TempDir()
	d := s.driver(root)
	b := Payload{Slot: update.B}
	require.NoError(t, d.Activate(bounded(t), b, false))
	s.watch(d)
	s.by(s.stop)
	require.Equal(t, Turn{Slot: update.B, Reason: "stopped by hand: systemctl start nav.service"}, <-d.Turns())
	require.True(t, d.Stopping(bounded(t)))
	for _, err := range []error{d.Start(bounded(t), b), d.Activate(bounded(t), Payload{}, false), d.Activate(bounded(t), Payload{}, true)} {
		require.ErrorIs(t, err, ErrStopped)
	}
	next := s.driver(root)
	f, err := next.Find(bounded(t))
	require.NoError(t, err)
	require.Equal(t, Found{Linked: true, Link: update.B, Slot: update.B, Stopped: "stopped by hand: systemctl start nav.service"}, f)

	require.NoError(t, next.Move(bounded(t), Payload{Slot: update.A}))
	s.watch(next)
	require.False(t, s.runs())
	s.by(s.begins)
	require.Equal(t, Turn{On: true, Slot: update.A}, <-next.Turns())
	s.by(func() { s.stop(); s.begins() })
	require.Equal(t, Turn{On: true, Slot: update.A}, <-next.Turns(), "systemctl restart")

	// The driver stops the unit, and then the daemon dies.
	require.NoError(t, next.Stop(bounded(t)))
	f, err = s.driver(root).Find(bounded(t))
	require.NoError(t, err)
	require.Empty(t, f.Stopped)
	require.False(t, f.Running)

	// A later manual start and stop count as manual again, until Allow is called.
	s.by(s.begins)
	require.Equal(t, Turn{On: true, Slot: update.A}, <-next.Turns())
	s.by(s.stop)
	require.False(t, (<-next.Turns()).On)
	require.ErrorIs(t, next.Start(bounded(t), Payload{Slot: update.A}), ErrStopped)
	require.NoError(t, next.Allow(bounded(t)))
	require.NoError(t, next.Start(bounded(t), Payload{Slot: update.A}))
	require.True(t, s.runs())
}

// With Restart=always, systemd hides a crash by restarting the unit. The crash is still reported,
// and the driver does not start the unit a second time.
func TestUnitCrashIsReportedDespiteRestartAlways(t *testing.T) {
	s := newSystemd(t)
	d := s.driver(t.TempDir())
	require.NoError(t, d.Activate(bounded(t), Payload{}, false))
	s.watch(d)
	for range 3 {
		s.dies("3", true)
		e := <-d.Exited()
		require.True(t, e.Again)
		require.Equal(t, 3, e.Code)
	}
	select {
	case turn := <-d.Turns():
		require.Fail(t, "taken for a person's doing", "%v", turn)
	case <-time.After(20 * time.Millisecond):
	}
}

// A unit that systemd cannot start is not the release's fault, and the error has systemd's text.
// The running payload is not stopped, except in a rollback.
func TestUnitThatCannotStartIsNotTheReleasesFault(t *testing.T) {
	s := newSystemd(t)
	d := s.driver(t.TempDir())
	require.NoError(t, d.Activate(bounded(t), Payload{}, false))
	s.by(func() {
		s.set("LoadState", "masked", "LoadError", `org.freedesktop.systemd1.UnitMasked "Unit nav.service is masked."`)
	})
	err := d.Activate(bounded(t), Payload{Slot: update.B}, false)
	require.EqualError(t, err, "Unit nav.service is masked.")
	require.ErrorIs(t, err, ErrUnable)
	require.ErrorIs(t, err, ErrLater)
	require.True(t, s.runs())
	err = d.Activate(bounded(t), Payload{Slot: update.B}, true)
	require.EqualError(t, err, "Unit nav.service is masked.")
	require.ErrorIs(t, err, ErrUnable)
	require.NotErrorIs(t, err, ErrLater, "it was stopped")
	require.False(t, s.runs())
	link, _ := d.read(linkCurrent)
	require.Equal(t, update.B, link)

	// If systemd fails to stop the unit, nothing is switched and monitoring resumes.
	s.by(func() { s.set("LoadState", "loaded") })
	require.NoError(t, d.Activate(bounded(t), Payload{}, false))
	s.by(func() { s.fails = "stop" })
	err = d.Activate(bounded(t), Payload{Slot: update.B}, false)
	require.EqualError(t, err, "Connection timed out")
	require.ErrorIs(t, err, ErrLater)
	link, _ = d.read(linkCurrent)
	require.Equal(t, update.A, link)
	s.watch(d)
	s.dies("3", false)
	require.Equal(t, 3, (<-d.Exited()).Code)
}

// A manual stop also counts while the unit is not running: after a failure, during the restart
// delay, or during a switch.
func TestUnitManualStopCountsInEveryState(t *testing.T) {
	b := Payload{Slot: update.B}
	for name, does := range map[string]func(s *fakeSystemd, d *Unit){
		"failed": func(s *fakeSystemd, d *Unit) {
			s.dies("3", false)
			require.Equal(t, 3, (<-d.Exited()).Code)
			s.by(s.stop)
		},
		"waits for its next start": func(s *fakeSystemd, d *Unit) {
			s.by(func() { s.set("ActiveState", "activating", "SubState", "auto-restart", "Result", "exit-code") })
			require.True(t, (<-d.Exited()).Again)
			s.by(s.stop)
		},
		"is being switched": func(s *fakeSystemd, d *Unit) {
			s.by(func() { s.amid = s.stop })
			require.NoError(t, d.Activate(bounded(t), b, false), "it was switched, and then stopped")
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSystemd(t)
			d := s.driver(t.TempDir())
			require.NoError(t, d.Activate(bounded(t), b, false))
			s.watch(d)
			does(s, d)
			require.Equal(t, Turn{Slot: update.B, Reason: "stopped by hand: systemctl start nav.service"}, <-d.Turns())
			require.ErrorIs(t, d.Start(bounded(t), b), ErrStopped)
			require.False(t, s.runs())
			f, err := s.driver(filepath.Dir(d.dir)).Find(bounded(t))
			require.NoError(t, err)
			require.NotEmpty(t, f.Stopped)
		})
	}
}

// Stop also cancels a pending automatic restart. If the unit is started manually during the stop,
// the driver neither switches nor waits.
func TestUnitStopCancelsAPendingRestart(t *testing.T) {
	s := newSystemd(t)
	d := s.driver(t.TempDir())
	require.NoError(t, d.Activate(bounded(t), Payload{}, false))
	s.by(func() { s.set("ActiveState", "activating", "SubState", "auto-restart", "Result", "exit-code") })
	require.NoError(t, d.Stop(bounded(t)))
	require.Equal(t, "inactive", s.unit["ActiveState"])

	require.NoError(t, d.Start(bounded(t), Payload{}))
	d.supervisor.Systemctl = func(ctx context.Context, args ...string) ([]byte, error) {
		out, err := s.ctl(ctx, args...)
		if args[0] == "stop" {
			s.by(s.begins)
		}
		return out, err
	}
	err := d.Activate(bounded(t), Payload{Slot: update.B}, false)
	require.EqualError(t, err, "nav.service was started while it was being stopped")
	require.ErrorIs(t, err, ErrLater)
	link, _ := d.read(linkCurrent)
	require.Equal(t, update.A, link)
}

// A program that notifies systemd before it exits was not stopped manually. Neither was a unit
// whose daemon died while stopping it. A later manual stop is still detected.
func TestUnitExitIsNotAManualStop(t *testing.T) {
	s := newSystemd(t)
	d := s.driver(t.TempDir())
	require.NoError(t, d.Activate(bounded(t), Payload{}, false))
	s.watch(d)
	s.by(func() { s.set("ActiveState", "deactivating", "SubState", "stop-sigterm") })
	require.False(t, d.Stopping(bounded(t)))
	s.dies("0", false)
	require.Zero(t, (<-d.Exited()).Code)

	s.by(s.stop)
	require.False(t, (<-d.Turns()).On)
	s.by(func() { // the drop-in has been removed from the unit
		s.begins()
		s.flag["ActiveState"] = "inactive"
	})
	require.True(t, (<-d.Turns()).On)
	s.dies("3", false)
	require.Equal(t, 3, (<-d.Exited()).Code)

	require.NoError(t, d.Start(bounded(t), Payload{}))
	st, err := d.supervisor.State(bounded(t))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(d.dir, "ended"), []byte(st["InvocationID"]), 0o644))
	next := s.driver(filepath.Dir(d.dir))
	s.by(s.stop)
	f, err := next.Find(bounded(t))
	require.NoError(t, err)
	require.Empty(t, f.Stopped)
	s.by(s.stop)
	f, err = s.driver(filepath.Dir(d.dir)).Find(bounded(t))
	require.NoError(t, err)
	require.NotEmpty(t, f.Stopped)
}

// The driver waits for the main process to exit instead of polling systemd.
func TestUnitWaitsForItsProcess(t *testing.T) {
	s := newSystemd(t)
	d := s.driver(t.TempDir())
	d.supervisor.Every = time.Hour
	payload := exec.Command("sleep", "600")
	require.NoError(t, payload.Start())
	require.NoError(t, d.Activate(bounded(t), Payload{}, false))
	s.by(func() { s.set("MainPID", fmt.Sprint(payload.Process.Pid)) })
	s.watch(d)
	s.by(func() { // the driver must see both changes at once
		require.NoError(t, payload.Process.Kill())
		require.Error(t, payload.Wait())
		s.ends("1", false)
	})
	select {
	case <-d.Exited():
	case <-time.After(30 * time.Second):
		require.Fail(t, "its end was not noticed")
	}
}

// A release gets the same variables under this driver as under DirSlot.
func TestUnitGetsTheSlotVariables(t *testing.T) {
	s, root := newSystemd(t), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(root, "etc"), nil, 0o444), "a root that cannot be written")
	d := s.driver(root)
	p := Payload{Slot: update.B}
	p.Release.Version = `1.0 "rc"`
	require.NoError(t, d.Activate(bounded(t), p, false))
	data, cache := d.Folders()
	require.DirExists(t, data)
	require.DirExists(t, cache)
	env, err := os.ReadFile(filepath.Join(root, "app", "environment"))
	require.NoError(t, err)
	require.Equal(t, fmt.Sprintf(`STARLING_SLOT="%s/app/b"
STARLING_DATA="%[1]s/app/data"
STARLING_CACHE="%[1]s/app/cache"
STARLING_COMPONENT="app"
STARLING_VERSION="1.0 \"rc\""
STARLING_SOCKET="%[1]s/app/api/v1/sock"
HOME="%[2]s"
PYTHONUNBUFFERED="1"
RCUTILS_LOGGING_BUFFERED_STREAM="0"
ROSCONSOLE_STDOUT_LINE_BUFFERED="1"
`, root, cmp.Or(command.HomeOf("root"), data)), string(env))
	dropIn, err := os.ReadFile(filepath.Join(root, "run", "nav.service.d", "50-starling.conf"))
	require.NoError(t, err)
	require.Contains(t, string(dropIn), "[Service]\nEnvironmentFile=-"+root+"/app/environment\n")
	require.Contains(t, s.calls, "daemon-reload")

	half := filepath.Join(root, "app", ".environment.17")
	require.NoError(t, os.WriteFile(half, nil, 0o600))
	_, err = d.Find(bounded(t))
	require.NoError(t, err)
	require.NoFileExists(t, half, "a loss of power left it")

	s.calls = nil
	require.NoError(t, d.Start(bounded(t), p))
	require.NotContains(t, s.calls, "daemon-reload", "nothing has changed")
}
