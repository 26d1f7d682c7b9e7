package durable

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// The scenario import-then-power-cut of netsim checks that the directories survive a power cut.
func TestMkdirAllCreatesParentsAndRefusesAFile(t *testing.T) {
	parent := filepath.Join(t.TempDir(), "images")
	dir := filepath.Join(parent, "chunks")
	require.NoError(t, MkdirAll(dir+"/", 0o700))
	require.NoError(t, MkdirAll(dir, 0o755))
	for _, path := range []string{parent, dir} {
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.Equal(t, fs.ModeDir|0o700, info.Mode())
	}

	file := filepath.Join(dir, "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	require.Error(t, MkdirAll(file, 0o700))
	require.Error(t, MkdirAll(filepath.Join(file, "below"), 0o700))
}
