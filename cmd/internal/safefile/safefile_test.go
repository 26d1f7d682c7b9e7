package safefile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cmdtest"
)

// Only a regular file may be replaced, not a directory or a device.
func TestReplaceFile(t *testing.T) {
	dir := t.TempDir()
	fill := func(f *os.File) error { _, err := f.WriteString("new"); return err }
	fine := func(string) error { return nil }
	path := filepath.Join(dir, "x.star")
	for range 2 {
		require.NoError(t, ReplaceChecked(path, fill, fine))
	}
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, "new", string(data))
	require.ErrorContains(t, ReplaceChecked(dir, fill, fine), "exists and is not a regular file")
	require.ErrorContains(t, ReplaceChecked(os.DevNull, func(*os.File) error { panic("not called") }, fine), "exists and is not a regular file")
	require.ErrorIs(t, ReplaceChecked(path, fill, func(string) error { return os.ErrInvalid }), os.ErrInvalid)
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, left, 1)
}

// Two commands may write the same file concurrently, and neither removes the other's temporary
// file.
func TestConcurrentWritersKeepTheirTemporaryFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "halt.counter")
	require.NoError(t, Replacing(path, HiddenPrefix, func() error {
		f, err := os.CreateTemp(filepath.Dir(path), HiddenPrefix(filepath.Base(path))+"*")
		require.NoError(t, err)
		require.NoError(t, Write(path, []byte("1\n"), 0o600))
		return os.Rename(f.Name(), path)
	}))
	require.Equal(t, []string{"halt.counter"}, cmdtest.FileNames(t, filepath.Dir(path)))
}

func TestWriteOutputKeepsASymbolicLink(t *testing.T) {
	target, link := filepath.Join(t.TempDir(), "target"), filepath.Join(t.TempDir(), "link")
	require.NoError(t, WriteOutput(target, []byte("old"), 0o644))
	require.NoError(t, os.Symlink(target, link))
	require.NoError(t, WriteOutput(link, []byte("new"), 0o644))
	data, err := os.ReadFile(target)
	require.NoError(t, err)
	require.Equal(t, "new", string(data))
}
