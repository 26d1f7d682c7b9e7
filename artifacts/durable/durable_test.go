package durable

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWriteFileReplacesWholeAndLeavesNothingBehind(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "record")
	for _, text := range []string{"one", "a longer second", ""} {
		require.NoError(t, WriteFile(path, []byte(text), 0o600))
		got, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, text, string(got))
	}
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())
	names, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, names, 1)
}

func TestWriteFileKeepsTheOldOnError(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "record")
	require.NoError(t, os.Mkdir(path, 0o700), "a directory stands where the file should go")
	require.Error(t, WriteFile(path, []byte("x"), 0o600))
	names, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, names, 1, "the temporary file is gone")
}

// Sweep removes the temporary files left by a power cut and nothing else, even during concurrent
// writes.
func TestSweepRemovesOnlyTemporaryFiles(t *testing.T) {
	dir := t.TempDir()
	others := []string{"record", "record.17", ".hidden", ".hidden.d", ".17", "..17", ".record."}
	for _, name := range others {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	require.NoError(t, os.Mkdir(filepath.Join(dir, ".folder.17"), 0o700))
	for range 3 { // as WriteFile names them
		f, err := os.CreateTemp(dir, ".record.*")
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	done := make(chan error)
	go func() {
		var err error
		for i := 0; i < 200 && err == nil; i++ {
			err = WriteFile(filepath.Join(dir, "record"), []byte("whole"), 0o600)
		}
		done <- err
	}()
	for range 50 {
		require.NoError(t, Sweep(dir))
	}
	require.NoError(t, <-done)
	require.NoError(t, Sweep(dir))
	var left []string
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, e := range entries {
		left = append(left, e.Name())
	}
	require.ElementsMatch(t, append(others, ".folder.17"), left)
	require.NoError(t, Sweep(filepath.Join(dir, "none")))
}

func TestSyncDirReportsAMissingDirectory(t *testing.T) {
	require.ErrorIs(t, SyncDir(filepath.Join(t.TempDir(), "missing")), os.ErrNotExist)
}
