package install

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSymlinksReplaceTheContentOfADirectory(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	root, err := os.OpenRoot(dir)
	require.NoError(t, err)
	defer root.Close()
	require.NoError(t, symlinks{"a/kept": "1", "a/changed": "2", "b/gone": "3", "c": outside}.createIn(root))
	require.NoError(t, root.WriteFile("a/compiled", nil, 0o644))
	require.NoError(t, root.WriteFile("a/replaced", nil, 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(outside, "file"), nil, 0o644))
	owner := os.Getuid()
	if owner == 0 {
		owner = 4711
		require.NoError(t, os.Chown(dir, owner, owner))
	}

	want := symlinks{"a/kept": "1", "a/changed": "4", "a/replaced": "5", "c/d/new": "6"}
	missing := maps.Clone(want)
	require.NoError(t, missing.keepIn(root))
	require.Equal(t, symlinks{"a/changed": "4", "a/replaced": "5", "c/d/new": "6"}, missing)
	require.NoError(t, missing.createIn(root))

	got := symlinks{}
	require.NoError(t, fs.WalkDir(root.FS(), ".", func(p string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			got[p], err = root.Readlink(p)
		}
		return err
	}))
	require.Equal(t, want, got)
	require.NoDirExists(t, filepath.Join(dir, "b"))
	require.FileExists(t, filepath.Join(outside, "file"), "links are not followed")
	info, err := root.Stat("c/d")
	require.NoError(t, err)
	require.EqualValues(t, owner, info.Sys().(*syscall.Stat_t).Uid)
}
