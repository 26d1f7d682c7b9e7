package safefile

import (
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
)

// If the disk is full, no partial invite or backup remains, so the command can be repeated.
func TestFullDiskLeavesNoPartialFile(t *testing.T) {
	dir, fill := durabletest.Disk(t, "256k")
	fill()
	path := filepath.Join(dir, "backup")
	require.ErrorIs(t, Create(path, make([]byte, 64<<10)), syscall.ENOSPC)
	require.NoFileExists(t, path)
}

func TestWriteDoesNotReplaceAPipe(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(path, 0o600))
	reader, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	require.NoError(t, err)
	defer reader.Close()
	require.NoError(t, Write(path, []byte("new"), 0o644))
	data, err := io.ReadAll(reader)
	require.NoError(t, err)
	require.Equal(t, "new", string(data))
}
