package install

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/update"
)

func needSystemd(t testing.TB) {
	t.Helper()
	if os.Getenv("STARLING_TEST_SYSTEMD") == "" {
		t.Skip("it starts services of systemd: set STARLING_TEST_SYSTEMD=1 on a machine that may be thrown away")
	}
}

// Exits of a payload that systemd runs are reported like those of a child process.
func TestSystemdService(t *testing.T) {
	needSystemd(t)
	const odd = `"two words" $HOME \ 100% ` + "`x`\nanother line"
	t.Setenv("ODD", odd)
	r := robot{t: t, root: t.TempDir(), service: map[string]string{}}
	d := r.driver()
	stop := r.run(d)
	for script, want := range map[string]Exit{
		"echo 'no such camera $HOME 100%' >&2; exit 3": {Code: 3, Reason: "exit status 3", Said: "no such camera $HOME 100%"},
		"exit 0":          {Reason: "exit status 0", Why: "the program exited, but must keep running"},
		"kill -9 $$":      {Code: -1, Reason: "signal: killed"},
		"nonsense-here":   {Code: 127, Reason: "exit status 127", Said: "run: 2: nonsense-here: not found"},
		"(sleep 600) & :": {Reason: "exit status 0", Why: "the program daemonized; it must stay in the foreground", Left: "sleep"},
	} {
		require.NoError(t, d.Start(bounded(t), r.write(update.A, script)), script)
		select {
		case e := <-d.Exited():
			t.Logf("%s: %s", script, e.Words())
			if strings.HasPrefix(e.Left, "sleep (pid ") {
				e.Left = "sleep"
			}
			want.Log = d.cfg.Log
			require.Equal(t, want, e, script)
		case <-bounded(t).Done():
			t.Fatalf("%s: its end was not told", script)
		}
	}

	// The service survives the daemon's exit and the loss of the pid file.
	require.NoError(t, d.Activate(bounded(t), r.write(update.B, `printf %s "$ODD" > "$STARLING_DATA/odd"; echo "$HOME" '$HOME' "$1" 100% > "$STARLING_DATA/words"; `+ready), false))
	pid := r.up()
	words, err := os.ReadFile(filepath.Join(d.cfg.Data, "words"))
	require.NoError(t, err)
	require.Equal(t, os.Getenv("HOME")+" $HOME arg 100%\n", string(words))
	output, err := os.ReadFile(filepath.Join(d.cfg.Data, "odd"))
	require.NoError(t, err)
	require.Equal(t, odd, string(output))
	shown, err := unit.Systemctl(bounded(t), "show", "--property=Environment", d.service.Name)
	require.NoError(t, err)
	require.NotContains(t, string(shown), "two words", "anybody may read that")
	stop()
	require.NoError(t, os.Remove(d.pidPath()))
	next := r.driver()
	f, err := next.Find(bounded(t))
	require.NoError(t, err)
	require.True(t, f.Running)
	defer r.run(next)()
	require.NoError(t, syscall.Kill(pid, syscall.SIGTERM))
	e := <-next.Exited()
	require.Equal(t, "signal: terminated", e.Reason)
	require.NoError(t, next.Activate(bounded(t), r.write(update.A, ready), true))
	second := r.up()
	require.NoError(t, next.Stop(bounded(t)))
	require.False(t, running(second))
}

// A mistake in the robot's configuration is not the release's fault.
func TestSystemdInvalidPropertyIsNotTheReleasesFault(t *testing.T) {
	needSystemd(t)
	r := robot{t: t, root: t.TempDir(), service: map[string]string{"Niceness": "5"}}
	err := r.driver().Activate(bounded(t), r.write(update.A, ready), false)
	require.ErrorContains(t, err, "Unknown assignment: Niceness=5")
	require.ErrorIs(t, err, ErrUnable)
}

// A manually stopped service must stay stopped, because a technician may be working on the machine.
func TestSystemdManualStopIsRespected(t *testing.T) {
	needSystemd(t)
	for _, script := range []string{ready, "trap 'exit 1' TERM; " + ready} {
		r := robot{t: t, root: t.TempDir(), service: map[string]string{}}
		d := r.driver()
		stop := r.run(d)
		byHand := func(verb string) Turn {
			_, err := unit.Systemctl(bounded(t), "daemon-reload")
			require.NoError(t, err)
			_, err = unit.Systemctl(bounded(t), verb, d.service.Name)
			require.NoError(t, err)
			return next(t, d.Turns())
		}
		p := r.write(update.B, script)
		require.NoError(t, d.Activate(bounded(t), p, false))
		r.up()
		require.Equal(t, Turn{On: true, Slot: update.B}, byHand("restart"))
		pid := r.up()
		require.Equal(t, Turn{Slot: update.B, Reason: "stopped by hand: starling program start app"}, byHand("stop"))
		require.False(t, running(pid))
		stop()

		d = r.driver()
		f, err := d.Find(bounded(t))
		require.NoError(t, err)
		require.Equal(t, d.stopReason(), f.Stopped)
		require.ErrorIs(t, d.Start(bounded(t), p), ErrStopped)
		require.ErrorIs(t, d.Activate(bounded(t), r.write(update.A, ready), false), ErrStopped)
		require.NoError(t, d.Allow(bounded(t)))
		require.NoError(t, d.Start(bounded(t), p))
		r.up()
		require.NoError(t, d.Stop(bounded(t)))
		require.False(t, d.Stopping(bounded(t)), "our own stop")
	}
}

func TestSystemdTimeoutIsNotAManualStop(t *testing.T) {
	needSystemd(t)
	r := robot{t: t, root: t.TempDir(), service: map[string]string{"RuntimeMaxSec": "1"}}
	d := r.driver()
	defer r.run(d)()
	require.NoError(t, d.Activate(bounded(t), r.write(update.A, ready), false))
	require.Equal(t, "signal: terminated, timeout", next(t, d.Exited()).Reason)
}

func next[T any](t *testing.T, c <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-c:
	case <-bounded(t).Done():
		t.Fatalf("no %T was told", v)
	}
	return v
}

// A unit is added to the configuration while the payload runs, and then removed again.
func TestSystemdHandoverToAndFromAUnit(t *testing.T) {
	needSystemd(t)
	r := kind{robot: robot{service: map[string]string{}}, make: dirSlot}.rig(t)
	p := Payload{Slot: update.A, Run: []string{"run"}}
	r.make = unitDriver
	unit, _ := r.find()
	require.False(t, running(r.pids[0]))
	require.NoError(t, unit.Start(bounded(t), p))
	r.started()

	r.make = dirSlot
	d, _ := r.find()
	err := d.Start(bounded(t), p)
	require.ErrorIs(t, err, ErrLater)
	require.ErrorContains(t, err, unit.(*Unit).cfg.Unit+" runs this program")
	require.True(t, running(r.pids[1]))
	require.NoError(t, unit.Stop(bounded(t)))
	require.NoError(t, d.Start(bounded(t), p))
	r.started()
}

// A service that has not stopped, such as one with an unkillable process, is not mistaken for the
// new one.
func TestSystemdOldServiceIsNotMistakenForTheNew(t *testing.T) {
	needSystemd(t)
	r := robot{t: t, root: t.TempDir(), service: map[string]string{}}
	d, p := r.driver(), r.write(update.A, ready)
	require.NoError(t, d.Activate(bounded(t), p, false))
	l, err := d.prepare(bounded(t), p)
	require.NoError(t, err)
	r.up()
	require.ErrorIs(t, d.start(bounded(t), l), ErrUnable)
}
