package durable

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
)

// After WriteFile has returned, both the contents and the name survive a power cut.
func TestWriteFileSurvivesAPowerCut(t *testing.T) {
	dir, cut := durabletest.Battery(t)
	for _, text := range []string{"old", "new"} {
		require.NoError(t, WriteFile(filepath.Join(dir, "record"), []byte(text), 0o600))
		got, err := os.ReadFile(filepath.Join(cut(), "record"))
		require.NoError(t, err)
		require.Equal(t, text, string(got))
	}
}

// A refill that runs out of disk space must release what it has written.
func TestFailedRefillReleasesItsDiskSpace(t *testing.T) {
	dir, _ := durabletest.Disk(t, "256k")
	r := kept(t, dir, 1<<20)
	require.ErrorIs(t, r.Refill(), syscall.ENOSPC)
	require.Zero(t, size(t, r))
	require.NoError(t, WriteFile(filepath.Join(dir, "record"), make([]byte, partBytes), 0o600))
}
