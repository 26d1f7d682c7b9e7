package store

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store/storetest"
)

func openReadOnly(t *testing.T, s slot, sample *storetest.Sample) *Image {
	cfg := s.indexed(sample.Manifest)
	cfg.ReadOnly = true
	img, err := Open(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, img.Close()) })
	return img
}

// touched returns the paths whose times change when next replaces old.
func touched(t *testing.T, next, old *storetest.Sample) (paths []string) {
	s, long := installed(t, next), time.Unix(1e9, 0)
	walk := func(visit func(p string)) {
		require.NoError(t, filepath.WalkDir(s.dir, func(p string, _ fs.DirEntry, err error) error { visit(p); return err }))
	}
	walk(func(p string) {
		at := unix.NsecToTimespec(long.UnixNano())
		require.NoError(t, unix.UtimesNanoAt(unix.AT_FDCWD, p, []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW))
	})
	require.NoError(t, openReadOnly(t, s, next).TouchChanged(t.Context(), openReadOnly(t, installed(t, old), old)))
	walk(func(p string) {
		info, err := os.Lstat(p)
		require.NoError(t, err)
		if info.ModTime().After(long) {
			paths = append(paths, strings.TrimPrefix(p, s.dir))
		}
	})
	return paths
}

func withEntries(from *storetest.Sample, edit func([]manifest.Entry) []manifest.Entry) *storetest.Sample {
	s, m := *from, *from.Manifest
	m.Entries, s.Manifest = edit(slices.Clone(m.Entries)), &m
	return &s
}

func TestOnlyChangedFilesLookNew(t *testing.T) {
	old := storetest.NewSample(1)
	linked := func(target string) *storetest.Sample {
		return withEntries(old, func(all []manifest.Entry) []manifest.Entry {
			all[slices.IndexFunc(all, func(e manifest.Entry) bool { return e.Path == "lib/deep/up" })].Target = target
			return all
		})
	}
	removed := withEntries(old, func(all []manifest.Entry) []manifest.Entry {
		return slices.DeleteFunc(all, func(e manifest.Entry) bool { return e.Path == "etc/none" })
	})
	require.Empty(t, touched(t, old, old))
	require.Equal(t, []string{"/bin/helper"}, touched(t, edited(old, "bin/helper", 2999), old), "its neighbours share the chunk")
	require.Equal(t, []string{"/bin/app"}, touched(t, edited(old, "bin/app", 400<<10), old))
	require.Equal(t, []string{"/etc"}, touched(t, removed, old))
	require.Equal(t, []string{"/etc", "/etc/none"}, touched(t, old, removed))
	require.Equal(t, []string{"/lib/b.so", "/lib/deep/up"}, touched(t, linked("../b.so"), old))
	require.Equal(t, []string{"/lib/deep/up", "/lib/deep/x", "/lib/deep/x/y"}, touched(t, linked("x"), old))

	other := touched(t, storetest.NewSample(2), old)
	require.Contains(t, other, "/etc/conf")
	require.NotContains(t, other, "/lib/deep/zero", "it has only moved in the stream")
}

func TestATouchedFileIsNotBlamedForItsNeighbour(t *testing.T) {
	sample := storetest.NewSample(1)
	s := installed(t, sample)
	img := openReadOnly(t, s, sample)
	old := edited(sample, "bin/helper", 2999)
	require.NoError(t, img.TouchChanged(t.Context(), openReadOnly(t, installed(t, old), old)))
	overwrite(t, s.dir+"/etc/conf")
	altered, err := img.Altered(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"etc/conf"}, altered)
}

func TestTouchedFilesAreKeptUnlessTheyWereModified(t *testing.T) {
	sample := storetest.NewSample(1)
	s := installed(t, sample)
	overwrite(t, s.dir+"/lib/a.so")
	for range 2 {
		require.NoError(t, openReadOnly(t, s, sample).TouchChanged(t.Context(), nil))
		time.Sleep(20 * time.Millisecond) // a kernel tick, which cannot be awaited
	}
	_, written := update(t, s, edited(sample, "etc/conf", 0))
	require.Contains(t, written, "lib/a.so")
	require.NotContains(t, written, "bin/app")
}
