package install

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

func TestAnAdoptedUnitIsLeftAlone(t *testing.T) {
	var asked []string
	systemd := t.TempDir()
	d, err := NewUnit(UnitConfig{Root: t.TempDir(), Component: "nav", Unit: "nav", UnitDirs: []string{systemd}, Systemctl: func(_ context.Context, args ...string) ([]byte, error) {
		asked = append(asked, args[0])
		return []byte("LoadState=loaded\nActiveState=active\nSubState=running\nInvocationID=1\n"), nil
	}})
	require.NoError(t, err)
	require.NoError(t, d.Adopt(update.B))
	require.Empty(t, asked)
	f, err := d.Find(t.Context())
	require.NoError(t, err)
	require.True(t, f.Running && f.Linked && f.Marked)
	require.Equal(t, [3]update.Slot{update.B, update.B, update.B}, [3]update.Slot{f.Slot, f.Link, f.Mark})
	require.NotContains(t, asked, "stop")
	require.NotContains(t, asked, "restart")

	// UnitFiles lists every file that the driver has written.
	require.NoError(t, d.supervisor.SetLimits(t.Context(), manifest.Limits{Tasks: 9}, "", ""))
	var files []string
	require.NoError(t, filepath.WalkDir(systemd, func(path string, e os.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			rel, _ := filepath.Rel(systemd, path) // both are absolute
			files = append(files, rel)
		}
		return err
	}))
	require.ElementsMatch(t, files, UnitFiles("nav", "nav"))
}
