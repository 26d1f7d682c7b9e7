package releasebuild

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestFilesAreExtractedFromRealDebPackages(t *testing.T) {
	if _, err := exec.LookPath("dpkg-deb"); err != nil {
		t.Skip("dpkg-deb is not installed")
	}
	tree, file := t.TempDir(), filepath.Join(t.TempDir(), "a.deb")
	require.NoError(t, os.CopyFS(tree, fstest.MapFS{
		"DEBIAN/control": {Data: []byte("Package: aa\nVersion: 1\nArchitecture: all\n")}, "usr/bin/a": {Data: []byte("the program")}, "usr/bin/ab": {},
	}))
	for _, packing := range []string{"none", "gzip", "xz", "zstd"} {
		out, err := exec.Command("dpkg-deb", "--nocheck", "-Z"+packing, "--build", tree, file).CombinedOutput()
		require.NoError(t, err, string(out))
		require.True(t, isDeb(file))
		pkg, err := os.ReadFile(file)
		require.NoError(t, err)
		var got bytes.Buffer
		require.NoError(t, extractFromDeb(&got, bytes.NewReader(pkg), "/usr/bin/a"), packing)
		require.Equal(t, "the program", got.String())
		require.ErrorIs(t, extractFromDeb(&got, bytes.NewReader(pkg), "/usr/bin"), errNotInDeb)
		for cut := 0; packing != "none" && cut < len(pkg)-1; cut += 7 {
			require.Error(t, extractFromDeb(io.Discard, bytes.NewReader(pkg[:cut]), "/usr/bin/a"), "%s, cut at %d", packing, cut)
		}
	}
	require.False(t, isDeb(tree))
}
