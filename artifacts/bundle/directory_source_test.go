package bundle

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestFileReplacedAfterListingIsDetected checks that a file replaced after the listing is detected
// before it is read, even if it leads to a file of the same size outside the tree.
func TestFileReplacedAfterListingIsDetected(t *testing.T) {
	dir, other := t.TempDir(), t.TempDir()
	for _, d := range []string{dir, other} {
		require.NoError(t, os.MkdirAll(filepath.Join(d, "etc", "deep"), 0o755))
		for _, p := range []string{"etc/conf", "etc/deep/conf", "top"} {
			require.NoError(t, os.WriteFile(filepath.Join(d, p), []byte(filepath.Base(d)), 0o644))
		}
	}
	tr, err := openTree(t.Context(), dir, Reading{})
	require.NoError(t, err)
	files := 0
	for i := range tr.entries {
		if e := &tr.entries[i]; e.Bytes > 0 {
			f, err := tr.from.open(e)
			require.NoError(t, err)
			data, err := io.ReadAll(f)
			require.NoError(t, err)
			require.Equal(t, filepath.Base(dir), string(data))
			require.NoError(t, f.Close())
			files++
		}
	}
	require.Equal(t, 3, files)
	require.NoError(t, tr.from.checkUnchanged())

	require.NoError(t, os.Rename(filepath.Join(dir, "etc"), filepath.Join(dir, "was")))
	require.NoError(t, os.Symlink(filepath.Join(other, "etc"), filepath.Join(dir, "etc")))
	for i := range tr.entries {
		switch e := &tr.entries[i]; e.Path {
		case "etc/conf":
			_, err := tr.from.open(e)
			require.ErrorContains(t, err, "not a directory")
		case "etc/deep/conf":
			_, err := tr.from.open(e)
			require.ErrorContains(t, err, "changed during the build")
		}
	}
	require.ErrorContains(t, tr.from.checkUnchanged(), "changed during the build")
	require.NoError(t, tr.close())
}

// A directory that cannot be listed must not become an empty directory of the image.
func TestFailedListingIsReported(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	require.NoError(t, err)
	require.NoError(t, root.Close())
	require.ErrorIs(t, new(directorySource).list(&tree{}, root, "lib"), os.ErrClosed)
}
