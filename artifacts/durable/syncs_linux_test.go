package durable

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
)

func TestWritesSyncTheFileAndThenItsDirectory(t *testing.T) {
	dir := t.TempDir()
	for _, write := range []func(string, []byte, os.FileMode) error{WriteFile, WriteVital} {
		synced := durabletest.Syncs(t, dir, func() error { return write(filepath.Join(dir, "state"), []byte("new"), 0o600) })
		require.Equal(t, []string{"state", "."}, synced)
	}
	require.Equal(t, []string{"."}, durabletest.Syncs(t, dir, func() error { return SyncDir(dir) }))
}

// Some file systems allocate blocks only when a file is synced.
func TestRefillSyncsTheReserve(t *testing.T) {
	dir := t.TempDir()
	require.Equal(t, []string{"reserve"}, durabletest.Syncs(t, dir, kept(t, dir, partBytes).Refill))
}
