package bundle_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/bundle"
)

// A root file system from debootstrap or docker export is treated like a container image.
func TestRootFileSystemIsTreatedAsAContainerImage(t *testing.T) {
	dir := writeTree(t, map[string]string{"etc/os-release": "ID=debian", "usr/bin/su": "x", "usr/lib/x": "x"})
	require.NoError(t, os.Chmod(filepath.Join(dir, "usr/bin/su"), 0o755|os.ModeSetuid))
	require.NoError(t, unix.Mkfifo(filepath.Join(dir, "etc/initctl"), 0o600))
	link(t, "/proc/self/mounts", dir, "etc/mtab")
	link(t, "/usr/lib/x", dir, "usr/lib/y")
	link(t, "../../../run", dir, "usr/run")
	want := map[string]string{"etc 755": "/", "etc/os-release 644": "ID=debian", "etc/mtab 0": "->../proc/self/mounts", "usr 755": "/", "usr/bin 755": "/",
		"usr/bin/su 755": "x", "usr/lib 755": "/", "usr/lib/x 644": "x", "usr/lib/y 0": "->x", "usr/run 0": "->../run"}
	packed := writeFile(t, "fs.tar", packTar(t, named{"etc/os-release", "ID=debian", 0}, named{"etc/mtab", "->/proc/self/mounts", 0}, named{"dev/console", "dev", 0},
		named{"usr/bin/su", "x", 0o4755}, named{"usr/lib/x", "x", 0}, named{"usr/lib/y", "->/usr/lib/x", 0}, named{"usr/run", "->../../../run", 0}))
	for _, path := range []string{dir, packed} {
		f, err := bundle.Examine(path, bundle.Reading{})
		require.NoError(t, err)
		require.Empty(t, f.Faults)
		require.Len(t, f.Odd, 2)
		require.Contains(t, f.Warnings[0], "setgid bits are removed (1 in total)")
		require.Contains(t, f.Warnings[1], "sockets are omitted (1 in total)")
		out, r := build(t, spec(path))
		require.Equal(t, want, unpack(t, open(t, out), r.Variants[0].Manifest))
	}
}
