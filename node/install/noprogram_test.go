package install

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

func TestDirSlotForDataOnlyDefersAProgram(t *testing.T) {
	cfg := DirSlotConfig{Root: t.TempDir(), Component: "models", Contents: DataOnly}
	d, err := NewDirSlot(cfg)
	require.NoError(t, err)
	put := func(slot update.Slot, name string, content []byte) {
		require.NoError(t, os.MkdirAll(d.SlotDir(slot), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(d.SlotDir(slot), name), content, 0o755))
	}
	settings, err := (&manifest.Settings{NoProgram: true, Probes: []manifest.Probe{{Name: "loads", Exec: []string{"false"}}}}).Encode()
	require.NoError(t, err)
	put(update.A, manifest.SettingsFile, settings)
	put(update.B, "run", []byte("#!/bin/sh\n"))

	data, program := Payload{Slot: update.A}, Payload{Slot: update.B, Run: []string{"run"}}
	require.NoError(t, d.Install(t.Context(), data))
	require.NoError(t, d.Activate(t.Context(), data, false))
	require.Len(t, d.Watches(), 1)
	require.ErrorIs(t, d.Install(t.Context(), program), ErrLater)
	require.ErrorIs(t, d.Activate(t.Context(), program, false), ErrLater)

	restarted, err := NewDirSlot(cfg)
	require.NoError(t, err)
	found, err := restarted.Find(t.Context())
	require.NoError(t, err)
	require.True(t, found.Running)
	require.Equal(t, update.A, found.Slot)
}
