//go:build linux

package durabletest

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Battery mounts a file system on which a test can simulate a power cut. The returned function
// makes a copy of the directory as it would be after a power cut at that moment, without unsynced
// data. If the privileges or programs to create and mount a file system are missing, the test is
// skipped.
func Battery(t *testing.T) (dir string, cut func() (after string)) {
	image := filepath.Join(t.TempDir(), "image")
	require.NoError(t, os.WriteFile(image, nil, 0o600))
	require.NoError(t, os.Truncate(image, 16<<20))
	if out, err := exec.CommandContext(t.Context(), "mkfs.ext4", "-q", image).CombinedOutput(); err != nil {
		t.Skipf("a file system cannot be made here: %v: %s", err, out)
	}
	// These options delay all writes until a sync, even for a file that is replaced by a rename.
	top, err := mount(t, image, "loop,commit=600,noauto_da_alloc")
	if err != nil {
		t.Skip("a file system cannot be mounted here: ", err)
	}
	dir = filepath.Join(top, "robot")
	require.NoError(t, os.Mkdir(dir, 0o755))
	above, err := os.Open(top)
	require.NoError(t, err)
	require.NoError(t, errors.Join(above.Sync(), above.Close()))
	return dir, func() string {
		data, err := os.ReadFile(image)
		require.NoError(t, err)
		copied := filepath.Join(t.TempDir(), "image")
		require.NoError(t, os.WriteFile(copied, data, 0o600))
		top, err := mount(t, copied, "loop")
		require.NoError(t, err)
		return filepath.Join(top, "robot")
	}
}

// mount mounts an image until the test ends.
func mount(t *testing.T, image, options string) (dir string, err error) {
	dir = t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "mount", "-o", options, image, dir).CombinedOutput(); err != nil {
		return "", &os.PathError{Op: string(out), Path: image, Err: err}
	}
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	return dir, nil
}
