package store

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/artifacts/store/storetest"
)

// TestPowerCut checks when the steps happen. This test checks that they reach the kernel.
func TestSyncStepsReachTheKernel(t *testing.T) {
	s := newSlot(t)
	img := openSlot(t, s, storetest.NewSample(4).Manifest)
	require.NoError(t, os.MkdirAll(filepath.Join(s.dir, "dir"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "file"), nil, 0o644))
	require.Equal(t, []string{"file", "dir", "."}, durabletest.Syncs(t, s.dir, func() error {
		return errors.Join(img.t.syncFile("file"), img.t.syncDir("dir"), img.t.syncAll())
	}))
	require.Equal(t, []string{filepath.Base(s.journal), ".", "."}, durabletest.Syncs(t, filepath.Dir(s.journal), func() error {
		return errors.Join(img.saveJournal(record{held: make([]byte, (len(img.m.Chunks)+7)/8)}), img.removeJournal())
	}))
	require.NoError(t, img.Close())
}
