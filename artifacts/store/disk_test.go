package store

import (
	"math"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDisk(t *testing.T) {
	dir := t.TempDir()
	free, total, err := Disk(filepath.Join(dir, "not", "there"))
	require.NoError(t, err)
	require.Positive(t, free)
	require.GreaterOrEqual(t, total, free)
}

func TestSize(t *testing.T) {
	dir := t.TempDir()
	none, err := Size(filepath.Join(dir, "gone"))
	require.NoError(t, err)
	require.Zero(t, none)
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "a", "b"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "a", "b", "c"), make([]byte, 1<<20), 0o644))
	f, err := os.Create(filepath.Join(dir, "hole"))
	require.NoError(t, err)
	require.NoError(t, f.Truncate(1<<30))
	require.NoError(t, f.Close())
	got, err := Size(dir)
	require.NoError(t, err)
	require.InDelta(t, 1<<20, got, 64<<10)
}

func TestNothingIsAdmittedIfTheDiskCannotBeMeasured(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "file"), nil, 0o600))
	invalid := filepath.Join(dir, "file", "slot")
	require.ErrorIs(t, Admit(invalid, 1, 0), syscall.ENOTDIR)
	require.ErrorIs(t, AdmitAfter(dir, []string{invalid}, math.MaxInt64, 0), syscall.ENOTDIR)
	require.EqualValues(t, int64(math.MaxInt64), blockBytes(1<<60, 4096), "a huge disk does not appear full")
}
