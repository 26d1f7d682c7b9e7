package install

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/unit"
)

const windowsKey = "hunter2\r\n"

func TestDriversDeferVariablesThatSystemdRejects(t *testing.T) {
	root := t.TempDir()
	program, err := NewDirSlot(DirSlotConfig{Root: root, Component: "program"})
	require.NoError(t, err)
	data, err := NewData(DataConfig{Root: root, Component: "data"})
	require.NoError(t, err)
	path := filepath.Join(root, "drive")
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\n"), 0o755))
	script, err := NewScript(ScriptConfig{Root: root, Component: "script", Path: path})
	require.NoError(t, err)
	for _, d := range []Driver{program, data, script, newSystemd(t).driver(root)} {
		store, version := d.(configured).configs(), 245
		store.systemd = func(context.Context) (int, error) { return version, nil }
		deferred := func(err error) {
			t.Helper()
			require.ErrorIs(t, err, ErrLater, "%T", d)
			require.EqualError(t, err, "KEY has a carriage return, which systemd 245 rejects; remove it, or use base64")
		}
		values := map[string]string{"KEY": windowsKey}
		p := Payload{Config: &RobotConfig{Values: values}}
		require.NoError(t, os.MkdirAll(d.SlotDir(p.Slot), 0o755))
		deferred(d.Install(t.Context(), p))
		deferred(CheckValues(t.Context(), d, values))

		store.robot = values
		deferred(d.Install(t.Context(), Payload{}))
		store.robot = map[string]string{"KEY": "overridden"}
		require.NoError(t, CheckValues(t.Context(), d, values))
		store.robot = nil

		settings, err := (&manifest.Settings{Env: values}).Encode()
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(d.SlotDir(p.Slot), manifest.SettingsFile), settings, 0o644))
		deferred(d.Install(t.Context(), Payload{}))
		require.NoError(t, d.Install(t.Context(), Payload{Rollback: true}))
		version = 247
		require.NoError(t, d.Install(t.Context(), p))
	}
}

func TestInstalledUnitStartsWithoutVariablesThatSystemdRejects(t *testing.T) {
	s, log := newSystemd(t), new(bytes.Buffer)
	d := s.driver(t.TempDir())
	d.config.log = slog.New(slog.NewTextHandler(log, nil))
	start := func(version string) string {
		s.set("Version", version)
		require.NoError(t, d.Activate(bounded(t), Payload{Config: &RobotConfig{Values: map[string]string{"KEY": windowsKey, "MODE": "fast"}}}, true))
		file, err := os.ReadFile(unit.EnvironmentFile(d.dir))
		require.NoError(t, err)
		require.Contains(t, string(file), `MODE="fast"`)
		return string(file)
	}
	require.NotContains(t, start("245.4-4ubuntu3.24"), "hunter2")
	require.Contains(t, log.String(), "KEY has a carriage return")
	require.NotContains(t, log.String(), "hunter2")
	require.Contains(t, start("252.39-1~deb12u1"), windowsKey)
}
