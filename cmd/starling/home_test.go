package main

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFileAmongTheSwarmsIsNoDamagedOne(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("XDG_CONFIG_HOME counts on Linux")
	}
	t.Setenv("STARLING_HOME", "")
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	base, err := configDir()
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(base, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(base, "builder.key"), nil, 0o600))
	m := thisMachine
	m.root = t.TempDir()
	_, err = (&cli{machine: m}).home()
	require.ErrorContains(t, err, "no swarm in")
}
