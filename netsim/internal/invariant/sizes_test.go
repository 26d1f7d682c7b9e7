package invariant

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// A node's files are measured, except for images, and leftover temporary files are counted.
func TestFilesAreMeasured(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, bytes int64) {
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, nil, 0o600))
		require.NoError(t, os.Truncate(path, bytes))
	}
	wrong := func() (large, half int) {
		list, half, err := filesOf(dir)
		require.NoError(t, err)
		return len(overLimit("r1", list)), half
	}
	for _, name := range []string{"slots/app/a/run", "images/ab/run", "state/app/pack/pack", "reserve"} {
		write(name, 2*maxFileBytes)
	}
	write("history", maxFileBytes-100)
	write("raft/g1/snapshots/2-17-1/state.bin", 90)
	large, half := wrong()
	require.Zero(t, large)
	require.Zero(t, half)
	write("peers", 11)
	write("docs/plan/.ab.17", 0)
	write("docs/plan/.ab.18", 0)
	large, half = wrong()
	require.Equal(t, 1, large)
	require.Equal(t, 2, half)
}
