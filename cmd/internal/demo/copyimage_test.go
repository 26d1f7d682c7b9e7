package demo

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/lists"
)

func TestTheCopyForATrialOmitsIgnoredPaths(t *testing.T) {
	from, to := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	for name, text := range map[string]string{bundle.IgnoreFile: ".*\n*.yaml\n", "run": "x", "starling-release.yaml": "{}"} {
		require.NoError(t, os.WriteFile(filepath.Join(from, name), []byte(text), 0o755))
	}
	require.NoError(t, os.Symlink("nowhere", filepath.Join(from, ".#run")))
	require.NoError(t, os.Symlink("run", filepath.Join(from, "start")))
	require.NoError(t, copyImage(t.Context(), from, to, bundle.Reading{FollowLinks: true}))
	copied, err := os.ReadDir(to)
	require.NoError(t, err)
	require.Equal(t, []string{"run", "starling-release.yaml", "start"}, lists.Map(copied, os.DirEntry.Name))
	info, err := os.Stat(filepath.Join(to, "start"))
	require.NoError(t, err)
	require.NotZero(t, info.Mode()&0o100)
}
