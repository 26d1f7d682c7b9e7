package bundle_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A workspace is a tree that is built again and again with one cache.
type workspace struct {
	t     *testing.T
	dir   string
	cache *bundle.Cache
}

// dirWithStamps returns a new directory in which a build can skip files. The usual one may be on tmpfs.
func dirWithStamps(t *testing.T) string {
	for _, parent := range []string{os.TempDir(), "/var/tmp"} {
		dir, err := os.MkdirTemp(parent, "workspace")
		if err != nil {
			continue
		}
		t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
		probe, err := os.Open(dir)
		require.NoError(t, err)
		armed := bundle.ArmChangeTime(int(probe.Fd()))
		require.NoError(t, probe.Close())
		if armed {
			return dir
		}
	}
	t.Skip("needs a temporary directory on ext4, XFS, btrfs or F2FS")
	return ""
}

func newWorkspace(t *testing.T) *workspace {
	files := map[string]string{"big": string(noise(1, 2<<20)), "empty": ""}
	for i := range 60 {
		files[fmt.Sprintf("src/%02d", i)] = string(noise(byte(i+2), 700*i))
	}
	pool := t.TempDir()
	has := func(c manifest.Chunk) bool {
		_, err := os.Stat(filepath.Join(pool, c.Digest.String()))
		return err == nil
	}
	dir := dirWithStamps(t)
	require.NoError(t, os.CopyFS(dir, os.DirFS(writeTree(t, files))))
	return &workspace{t, dir, &bundle.Cache{Pool: pool, Has: has, Indexes: filepath.Join(t.TempDir(), "indexes")}}
}

// ship builds the tree with the cache, compares the result with a fresh build, and fills the pool.
func (w *workspace) ship(locks string) (path string) {
	time.Sleep(60 * time.Millisecond) // younger files are always read
	s := spec(w.dir)
	s.Variants[0].Locks = []byte(locks)
	_, fresh := build(w.t, s)
	s.Cache = w.cache
	path, cached := build(w.t, s)
	require.Equal(w.t, fresh.Digest(), cached.Digest())
	b := open(w.t, path)
	m, err := b.Manifest(cached.Variants[0].Manifest)
	require.NoError(w.t, err)
	for _, c := range m.Chunks {
		data, err := b.ReadChunk(c)
		require.NoError(w.t, err)
		if !w.cache.Has(c) {
			require.NoError(w.t, os.WriteFile(filepath.Join(w.cache.Pool, c.Digest.String()), data, 0o600))
		}
	}
	return path
}

func TestCachedBuildEqualsAFreshOne(t *testing.T) {
	w, r := newWorkspace(t), rand.New(rand.NewPCG(1, 2))
	require.NoError(t, os.WriteFile(filepath.Join(w.dir, bundle.LocksFile), []byte("x"), 0o644)) // each build replaces it
	require.False(t, open(t, w.ship("a")).Thin(), "the pool is empty")
	for round := range 24 {
		name := filepath.Join(w.dir, fmt.Sprintf("src/%02d", r.IntN(70)))
		data, _ := os.ReadFile(name) // it may not exist
		switch info, err := os.Stat(name); {
		case err != nil || len(data) == 0 || round%4 == 0:
			require.NoError(t, os.WriteFile(name, noise(byte(100+round), r.IntN(200<<10)), 0o644))
		case round%4 == 1: // the size and the modification time stay
			data[r.IntN(len(data))]++
			require.NoError(t, os.WriteFile(name, data, 0o644))
			require.NoError(t, os.Chtimes(name, time.Time{}, info.ModTime()))
		case round%4 == 2:
			require.NoError(t, os.Remove(name))
		default:
			require.NoError(t, os.Rename(name, filepath.Join(w.dir, fmt.Sprintf("src/%02d", r.IntN(70)))))
		}
		require.True(t, open(t, w.ship(string(rune('a'+round/3)))).Thin())
	}
}

// The byte after a chunk decides where the chunk ends, even if that byte is in the next file.
func TestCachedBuildMovesAChunkEndAtAFileEnd(t *testing.T) {
	w := newWorkspace(t)
	data := noise(1, 2<<20)
	m, err := bundle.BuildImage(t.Context(), writeTree(t, map[string]string{"big": string(data)}), nil)
	require.NoError(t, err)
	end := manifest.NewLayout(m).Offset(len(m.Chunks) - 2)
	w.dir = dirWithStamps(t)
	require.NoError(t, os.CopyFS(w.dir, os.DirFS(writeTree(t, map[string]string{"a": string(data[:end]), "b": string(data[end:])}))))
	w.ship("")
	data[end]++
	require.NoError(t, os.WriteFile(filepath.Join(w.dir, "b"), data[end:], 0o644))
	w.ship("")
}

func TestCachedBuildDoesNotReadUnchangedFiles(t *testing.T) {
	read := func() (n int64) {
		data, err := os.ReadFile("/proc/self/io")
		if err != nil {
			t.Skip("needs Linux's I/O accounting")
		}
		_, err = fmt.Sscanf(string(data), "rchar: %d", &n)
		require.NoError(t, err)
		return n
	}
	w := newWorkspace(t)
	w.ship("")
	require.NoError(t, os.WriteFile(filepath.Join(w.dir, "src/59"), []byte("changed"), 0o644))
	s, before := spec(w.dir), read()
	s.Cache, s.Variants[0].Locks = w.cache, []byte{}
	path, _ := build(t, s)
	require.Less(t, read()-before, int64(1<<20))
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Less(t, info.Size(), int64(300<<10))
}

func TestThinBundleWithoutItsPool(t *testing.T) {
	w := newWorkspace(t)
	w.ship("")
	path := w.ship("")
	require.NoError(t, bundle.SetMetadata(path, []byte("signed")))
	require.NoError(t, open(t, path).Verify(t.Context()))
	require.NoError(t, os.RemoveAll(w.cache.Pool))
	require.ErrorIs(t, open(t, path).Verify(t.Context()), bundle.ErrNotHeld)
	require.NoError(t, os.Mkdir(w.cache.Pool, 0o700))
	require.False(t, open(t, w.ship("")).Thin(), "the index does not replace missing chunks")
}
