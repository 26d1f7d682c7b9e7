package selfupdate

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// A robot simulates systemd: every start goes through the rescue binary.
type robot struct {
	Home
	t        *testing.T
	d        *Driver
	ctx      context.Context // the context of the running process
	restarts int
}

var quiet = slog.New(slog.DiscardHandler)

func newRobot(t *testing.T) *robot {
	r := &robot{Home: Home{Dir: statedir.Dir(t.TempDir()), Rescue: filepath.Join(t.TempDir(), "starlingd")}, t: t}
	r.write(r.Rescue, "")
	require.Equal(t, r.Rescue, r.start())
	require.NoError(t, r.d.Commit(r.ctx, a))
	return r
}

var a, b = install.Payload{Slot: update.A}, install.Payload{Slot: update.B}

func (r *robot) write(path, script string) string {
	require.NoError(r.t, os.WriteFile(path, []byte("#!/bin/sh\n"+script), 0o755))
	return path
}

// start starts the service and returns the program that runs.
func (r *robot) start() string {
	program := r.Rescue
	r.Boot(func(p string) error {
		_, err := exec.LookPath(p)
		if err == nil {
			program = p
		}
		return err
	}, quiet)
	ctx, end := context.WithCancel(r.t.Context())
	d, err := New(Config{Home: r.Home, Program: program, File: "/etc/robot.yaml", Log: quiet, Restart: func() { r.restarts++; end() }})
	require.NoError(r.t, err)
	r.d, r.ctx = d, ctx
	return program
}

func (r *robot) found() install.Found {
	f, err := r.d.Find(r.ctx)
	require.NoError(r.t, err)
	return f
}

func TestCrashingAgentOnTrialFallsBackToTheRescue(t *testing.T) {
	r := newRobot(t)
	next := r.write(r.path("b/starlingd"), "")
	for tries := 1; tries <= 2; tries++ {
		require.NoError(t, r.d.Activate(r.ctx, b, false))
		for range update.MaxAttempts {
			require.Equal(t, next, r.start())
			require.True(t, r.found().Running)
		}
		require.Equal(t, r.Rescue, r.start())
		require.False(t, r.found().Running)
		require.ErrorIs(t, r.d.Start(r.ctx, b), errSkipped)
		require.NoError(t, r.d.Activate(r.ctx, a, true))
		require.True(t, r.found().Running)
		require.Equal(t, tries, r.restarts, "who is back already does not restart")
	}
}

func TestRescueReplacesACrashingCommittedAgent(t *testing.T) {
	r := newRobot(t)
	next := r.write(r.path("b/starlingd"), "")
	require.NoError(t, errors.Join(r.d.Activate(r.ctx, b, false), r.d.Commit(r.ctx, b)))
	for range update.CrashLoop {
		require.Equal(t, next, r.start())
	}
	require.Equal(t, r.Rescue, r.start())
	require.NoError(t, r.d.Activate(r.ctx, b, true))
	require.Len(t, r.d.Exited(), 1)
	require.Equal(t, 1, r.restarts, "it would only come here again")

	require.NoError(t, statedir.Save(r.path("starts-b"), bootCounter{99, "another boot"}))
	require.Equal(t, next, r.start())
	require.NoError(t, os.Remove(next))
	require.Equal(t, r.Rescue, r.start())
	require.False(t, r.found().Running, "an empty slot is not the one that was installed")
}

func TestUnwritableBootCounterFailsOnlyATrial(t *testing.T) {
	r := newRobot(t)
	next := r.write(r.path("b/starlingd"), "")
	require.NoError(t, errors.Join(r.d.Activate(r.ctx, b, false), os.MkdirAll(r.path("starts-b/x"), 0o755)))
	require.Equal(t, r.Rescue, r.start(), "on trial")
	require.NoError(t, r.d.Commit(r.ctx, b))
	require.Equal(t, next, r.start())
}

func TestNewAndRescueAgentsMustAcceptTheConfiguration(t *testing.T) {
	r := newRobot(t)
	r.write(r.path("b/starlingd"), "echo flag provided but not defined: -started-by >&2; exit 2")
	err := r.d.Activate(r.ctx, b, false)
	require.EqualError(t, err, "--check failed: starlingd too old for self-update")
	require.NotErrorIs(t, err, install.ErrLater)

	r.write(r.Rescue, `echo "starlingd: $2: unknown key" >&2; exit 2`)
	err = r.d.Activate(r.ctx, b, false)
	require.EqualError(t, err, "cannot roll back: robot.yaml: unknown key")
	require.ErrorIs(t, err, install.ErrLater)
	require.Equal(t, update.A, r.found().Link)
	require.Zero(t, r.restarts)
}

func TestStableStartResetsTheBootCounter(t *testing.T) {
	r := newRobot(t)
	r.write(r.path("b/starlingd"), "")
	require.NoError(t, r.d.Activate(r.ctx, b, false))
	r.start()
	synctest.Test(t, func(t *testing.T) {
		for _, lasts := range []time.Duration{stableAfter - time.Second, stableAfter + time.Second} {
			ctx, cancel := context.WithTimeout(t.Context(), lasts)
			require.NoError(t, r.d.Run(ctx))
			cancel()
			require.Equal(t, lasts < stableAfter, exists(r.path("starts-b")))
		}
	})
}
