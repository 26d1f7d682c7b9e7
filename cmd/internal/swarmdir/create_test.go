package swarmdir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// A swarm directory is created atomically, and leftovers of a killed command do not interfere.
func TestSwarmDirectoryIsCreatedAtomically(t *testing.T) {
	base := t.TempDir()
	h := Dir(filepath.Join(base, "orchard"))
	require.ErrorContains(t, h.Create(func(half Dir) error {
		require.NoError(t, os.WriteFile(half.Path("key"), []byte("half"), 0o600))
		return errors.New("cut off")
	}), "cut off")
	entries, err := os.ReadDir(base)
	require.NoError(t, err)
	require.Empty(t, entries)

	left := filepath.Join(base, ".orchard.unfinished", "keys")
	require.NoError(t, os.MkdirAll(left, 0o700))
	require.NoError(t, h.Create(func(half Dir) error {
		require.NoDirExists(t, left)
		require.NoDirExists(t, string(h))
		require.Equal(t, api.Locked, problem.Of(h.Create(nil)).Code, "two at once")
		return os.WriteFile(half.Path("key"), []byte("whole"), 0o600)
	}))
	entries, err = os.ReadDir(base)
	require.NoError(t, err)
	require.Len(t, entries, 1)
	inside, err := os.ReadDir(string(h))
	require.NoError(t, err)
	require.Len(t, inside, 1)
}
