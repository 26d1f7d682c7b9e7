package safefile

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
)

// If the disk is full, no partial invite or backup remains, so the command can be repeated.
func TestAFullStickHoldsNoHalfFile(t *testing.T) {
	dir, fill := durabletest.Disk(t, "256k")
	fill()
	path := filepath.Join(dir, "backup")
	require.ErrorIs(t, Create(path, make([]byte, 64<<10)), syscall.ENOSPC)
	require.NoFileExists(t, path)
}
