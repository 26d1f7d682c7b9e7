package install

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/update"
)

// TestSystemd runs the scenarios of the fake systemd on the real one. It writes unit files, so it
// runs only on disposable machines, such as those of cmd/internal/machines.
func TestSystemd(t *testing.T) {
	if os.Getenv("STARLING_TEST_SYSTEMD") == "" {
		t.Skip("it writes systemd units: set STARLING_TEST_SYSTEMD=1 on a machine that may be thrown away")
	}
	const stays = "while :; do sleep 0.1; done"
	byHand := func(verb ...string) func(*testing.T, *Unit) {
		return func(t *testing.T, d *Unit) {
			_, err := unit.Systemctl(bounded(t), append(verb, d.cfg.Unit)...)
			require.NoError(t, err)
		}
	}
	never := func(*testing.T, *Unit) {}
	// stopWhile stops the unit manually once it is in the given state and the driver detects stops
	// again.
	stopWhile := func(state string) func(*testing.T, *Unit) {
		return func(t *testing.T, d *Unit) {
			require.Eventually(t, func() bool {
				s, err := d.supervisor.State(t.Context())
				return err == nil && s["ActiveState"] == state && fsutil.Missing(filepath.Join(d.dir, "ended"))
			}, testTimeout, 100*time.Millisecond)
			byHand("stop", "--no-block")(t, d)
			require.Eventually(t, func() bool { return d.Stopping(t.Context()) }, testTimeout, 100*time.Millisecond)
		}
	}
	activate := func(t *testing.T, d *Unit) <-chan error {
		done := make(chan error, 1)
		go func() { done <- d.Activate(t.Context(), Payload{Slot: update.B}, false) }()
		return done
	}
	for name, c := range map[string]struct {
		service, run string
		first, then  func(*testing.T, *Unit) // first runs during the start; then runs after the exit, if one is expected
		exits        bool
		stopped      bool
	}{
		"crashes":                                 {"", "exit 3", never, never, true, false},
		"says goodbye and ends":                   {"Type=notify\nNotifyAccess=all", "systemd-notify --ready; sleep 0.5; systemd-notify STOPPING=1; sleep 0.5", never, never, true, false},
		"is stopped":                              {"", stays, never, byHand("stop"), false, true},
		"is stopped, and ends with an error":      {"", "trap 'exit 1' TERM; " + stays, never, byHand("stop"), false, true},
		"is stopped after it crashed":             {"", "exit 3", never, byHand("stop"), true, true},
		"is stopped while it waits for a restart": {"Restart=always\nRestartSec=1h", "exit 3", never, byHand("stop"), true, true},
		"is stopped while it starts":              {"Type=notify", "trap 'exit 1' TERM; " + stays, stopWhile("activating"), never, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			d := realUnit(t, c.service, c.run)
			activated := activate(t, d)
			c.first(t, d)
			require.NoError(t, next(t, activated))
			if c.exits {
				e := next(t, d.Exited())
				t.Log(e)
			}
			c.then(t, d)
			if c.stopped {
				require.Equal(t, Turn{Slot: update.B, Reason: d.supervisor.StopReason()}, next(t, d.Turns()))
				require.ErrorIs(t, d.Start(bounded(t), Payload{Slot: update.B}), ErrStopped)
			}
			again, err := NewUnit(d.cfg)
			require.NoError(t, err)
			f, err := again.Find(bounded(t))
			require.NoError(t, err)
			require.Equal(t, c.stopped, f.Stopped != "", "%+v", f)
		})
	}

	t.Run("is stopped while we stop it", func(t *testing.T) {
		d := realUnit(t, "Type=notify\nNotifyAccess=all", `trap 'until [ -e "$0.may-end" ]; do sleep 0.1; done; exit' TERM; systemd-notify --ready; `+stays)
		require.NoError(t, d.Activate(bounded(t), Payload{}, false))
		activated := activate(t, d)
		stopWhile("deactivating")(t, d)
		require.NoError(t, os.WriteFile(filepath.Join(d.cfg.Root, "run.may-end"), nil, 0o644))
		require.NoError(t, next(t, activated))
		require.Equal(t, Turn{Slot: update.B, Reason: d.supervisor.StopReason()}, next(t, d.Turns()))
		byHand("start")(t, d)
		require.Equal(t, Turn{On: true, Slot: update.B}, next(t, d.Turns()))
		byHand("restart")(t, d)
		require.Equal(t, Turn{On: true, Slot: update.B}, next(t, d.Turns()))
		require.NoError(t, d.Stop(bounded(t)))
		f, err := d.Find(bounded(t))
		require.NoError(t, err)
		require.Empty(t, f.Stopped, "our own stop")
		byHand("stop")(t, d)
		require.False(t, next(t, d.Turns()).On, "it did not run")
		require.NoError(t, d.Allow(bounded(t)))
		require.NoError(t, d.Start(bounded(t), Payload{Slot: update.B}))
	})
}

// realUnit creates a unit on this machine and runs its driver until the test ends. The polling
// interval is so long that the driver must rely on signals.
func realUnit(t *testing.T, service, run string) *Unit {
	root := t.TempDir()
	name := fmt.Sprintf("starling-test-%d.service", time.Now().UnixNano()) // unique, because systemd remembers the state of earlier units
	path := filepath.Join("/run/systemd/system", name)
	text := "[Service]\n" + service + "\nExecStart=/bin/sh " + filepath.Join(root, "run") + "\n"
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(root, "run"), []byte(run), 0o755))
	d, err := NewUnit(UnitConfig{Root: root, Component: "test", Unit: name, Every: time.Hour, UnitDirs: []string{"/run/systemd/system"}})
	require.NoError(t, err)
	require.NoError(t, exec.Command("systemctl", "daemon-reload").Run())
	_, err = d.Find(bounded(t))
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- d.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-done)
		require.NoError(t, d.Stop(context.Background()))
		require.NoError(t, errors.Join(os.Remove(path), os.RemoveAll(path+".d"), os.Remove(filepath.Join(filepath.Dir(path), UnitFiles("test", name)[1]))))
	})
	return d
}
