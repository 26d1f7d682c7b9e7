package store

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store/storetest"
)

// mountData bind-mounts a directory of the same file system at the given path. The result checks that the
// directory is unchanged.
func mountData(t *testing.T, at string) (unchanged func()) {
	data := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(data, "map"), []byte("surveyed"), 0o600))
	if os.Getuid() != 0 {
		t.Skip("a bind mount needs root")
	}
	require.NoError(t, os.MkdirAll(at, 0o755))
	if err := syscall.Mount(data, at, "", syscall.MS_BIND, ""); err != nil {
		t.Skip("cannot make a bind mount: ", err)
	}
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(at, syscall.MNT_DETACH)) })
	require.NoError(t, os.Chmod(data, 0o770))
	return func() {
		t.Helper()
		names, err := filepath.Glob(data + "/*")
		require.NoError(t, err)
		require.Equal(t, []string{data + "/map"}, names)
		info, err := os.Stat(data)
		require.NoError(t, err)
		require.EqualValues(t, 0o770, info.Mode().Perm())
	}
}

func TestAMountInASlotSurvivesUpdatesAndRemoval(t *testing.T) {
	for _, at := range []string{"empty", "lib/maps", "unlisted/with space/maps"} {
		t.Run(at, func(t *testing.T) {
			s := newSlot(t)
			unchanged := mountData(t, filepath.Join(s.dir, at))
			stray := filepath.Join(s.dir, at+".stray")
			for seed := range uint64(2) {
				sample := storetest.NewSample(seed)
				img := openSlot(t, s, sample.Manifest)
				storetest.Fill(t, sample, img)
				require.NoError(t, os.WriteFile(stray, nil, 0o600))
				added, err := img.Added(t.Context())
				require.NoError(t, err)
				require.Equal(t, []string{at + ".stray"}, added)
				require.NoError(t, img.Seal(t.Context()))
				require.NoError(t, img.Close())
				require.NoError(t, Verify(t.Context(), s.dir, sample.Manifest))
				require.NoFileExists(t, stray)
				unchanged()
			}
			require.NoError(t, Remove(s.dir))
			require.NoDirExists(t, filepath.Join(s.dir, "bin"))
			unchanged()
		})
	}
}

func TestAMountThatHidesFilesOfTheImageIsRefused(t *testing.T) {
	s, sample := newSlot(t), storetest.NewSample(9)
	img := openSlot(t, s, sample.Manifest)
	storetest.Fill(t, sample, img)
	unchanged := mountData(t, filepath.Join(s.dir, "bin"))
	require.ErrorContains(t, img.Seal(t.Context()), "bin is a mount point")
	require.ErrorIs(t, Verify(t.Context(), s.dir, sample.Manifest), ErrDamaged)
	unchanged()
}

func TestFilesBelowAMountAreReadButNeverWritten(t *testing.T) {
	s, sample := newSlot(t), storetest.NewSample(9)
	img := openSlot(t, s, sample.Manifest)
	storetest.Fill(t, sample, img)
	file := lists.First(sample.Manifest.Entries, func(e manifest.Entry) bool { return e.Bytes > 0 })
	img.t.mounts.Store(&mountPoints{file.Path})
	data := make([]byte, 1)
	require.NoError(t, img.t.readAt(file.Path, data, 0))
	require.NoError(t, img.t.syncFile(file.Path))
	require.ErrorContains(t, img.t.writeAt(file.Path, int64(file.Bytes), data, 0), "is a mount point")
	img.t.mounts.Store(&mountPoints{})
}

// The mount table can be outdated or unreadable.
func TestRemovalStopsAtAnUnlistedMount(t *testing.T) {
	dir := t.TempDir()
	tree, err := openTree(dir, true, nil)
	require.NoError(t, err)
	defer tree.close()
	require.NoError(t, tree.scanMounts())
	unchanged := mountData(t, filepath.Join(dir, "lib/maps"))
	require.ErrorContains(t, tree.remove("lib"), "maps is a mount point")
	unchanged()
}

func TestASubvolumeIsRemoved(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "tree")
	require.NoError(t, os.Mkdir(dir, 0o755))
	if out, err := exec.CommandContext(t.Context(), "btrfs", "subvolume", "create", dir+"/db").CombinedOutput(); err != nil {
		t.Skipf("needs btrfs (TMPDIR): %v: %s", err, out)
	}
	require.NoError(t, os.WriteFile(dir+"/db/rows", nil, 0o600))
	require.NoError(t, Remove(dir))
	require.NoDirExists(t, dir)
}
