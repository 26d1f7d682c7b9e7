//go:build linux

// Package durabletest provides file systems for tests of full disks and power cuts.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
package durabletest

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Disk mounts a small file system, and returns its directory and a function that fills it. The test
// is skipped if it lacks the privilege to mount.
func Disk(t *testing.T, bytes string) (dir string, fill func()) {
	dir = t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+bytes); err != nil {
		t.Skip("a file system of a bounded size cannot be mounted here: ", err)
	}
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	return dir, func() {
		f, err := os.Create(filepath.Join(dir, "filler"))
		require.NoError(t, err)
		for part := make([]byte, 64<<10); len(part) > 0; {
			if _, err = f.Write(part); err != nil {
				part = part[:len(part)/2]
			}
		}
		require.True(t, errors.Is(err, syscall.ENOSPC), "%v", err)
		require.NoError(t, f.Close())
		require.ErrorIs(t, os.WriteFile(filepath.Join(dir, "one more"), make([]byte, 4096), 0o600), syscall.ENOSPC)
		require.NoError(t, os.Remove(filepath.Join(dir, "one more")))
	}
}
