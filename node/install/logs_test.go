package install

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDriversReportTheirLogLocations(t *testing.T) {
	root := t.TempDir()
	d, err := NewDirSlot(DirSlotConfig{Root: root, Component: "app", Engine: "/bin/sh"})
	require.NoError(t, err)
	file := Log{File: filepath.Join(root, "app", "log")}
	require.Equal(t, []Log{file}, Logging(d).Logs())
	d.current = &process{container: "starling-app-a"}
	require.Equal(t, []Log{{Container: "starling-app-a", Program: "/bin/sh"}, file}, d.Logs())

	u, err := NewUnit(UnitConfig{Root: root, Component: "nav", Unit: "nav.service"})
	require.NoError(t, err)
	require.Equal(t, []Log{{Unit: "nav.service", Program: "journalctl"}}, Logging(u).Logs())
}
