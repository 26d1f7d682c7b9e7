package store

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/internal/fileindex"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store/storetest"
)

func (s slot) indexed(m *manifest.Manifest) Config {
	return Config{Dir: s.dir, Journal: s.journal, Index: s.journal + ".index", Manifest: m}
}

// edited returns a sample with one changed byte in a file. Its extents stay valid, because no size changes.
func edited(from *storetest.Sample, path string, offset int64) *storetest.Sample {
	s, m := *from, *from.Manifest
	m.Chunks, s.Stream, s.Manifest = slices.Clone(m.Chunks), bytes.Clone(s.Stream), &m
	b := newContents(&m, nil)
	s.Stream[b.starts[b.find(path)]+offset] ^= 1
	for n := range m.Chunks {
		m.Chunks[n].Digest = manifest.Sum(s.Chunk(n))
	}
	return &s
}

// installed returns a slot with a sealed sample, after the file system's clock has advanced.
func installed(t *testing.T, sample *storetest.Sample) slot {
	if fileindex.BootID() == "" {
		t.Skip("needs Linux")
	}
	s := memorySlot(t)
	update(t, s, sample)
	time.Sleep(20 * time.Millisecond) // a kernel tick, which cannot be awaited
	return s
}

// update installs a sample, and returns how many chunks were missing and the files that were written to.
func update(t *testing.T, s slot, sample *storetest.Sample) (missing int, written []string) {
	t.Helper()
	img, err := open(s.indexed(sample.Manifest), func(op, path string, _ int) (int, error) {
		if op == "write" && !slices.Contains(written, path) {
			written = append(written, path)
		}
		return 0, nil
	})
	require.NoError(t, err)
	missing, _ = img.Missing()
	storetest.Fill(t, sample, &testImage{img, s})
	require.NoError(t, img.Seal(t.Context()))
	require.NoError(t, img.Close())
	require.NoError(t, Verify(t.Context(), s.dir, sample.Manifest))
	return missing, written
}

// overwrite changes the first byte of a file, and restores its mode and its modification time.
func overwrite(t *testing.T, path string) {
	info, err := os.Stat(path)
	require.NoError(t, err)
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	data[0] ^= 1
	require.NoError(t, os.Chmod(path, 0o600))
	require.NoError(t, os.WriteFile(path, data, 0))
	require.NoError(t, os.Chmod(path, info.Mode()))
	require.NoError(t, os.Chtimes(path, time.Time{}, info.ModTime()))
}

func TestUpdateInPlaceWritesOnlyTheChange(t *testing.T) {
	old := storetest.NewSample(1)
	s := installed(t, old)
	next := edited(old, "lib/deep/zero", 100<<10)
	missing, written := update(t, s, next)
	require.Equal(t, 1, missing)
	require.Equal(t, []string{"lib/deep/zero"}, written)

	missing, written = update(t, s, edited(next, "bin/helper", 0))
	require.Equal(t, 1, missing)
	require.Contains(t, written, "bin/helper")
	require.NotContains(t, written, "bin/app", "it only shares the chunk")

	_, written = update(t, s, storetest.NewSample(2))
	require.NotContains(t, written, "lib/a.so", "it has only moved in the stream")
}

func TestUpdateInPlaceReplacesWhatAProgramHasChanged(t *testing.T) {
	old := storetest.NewSample(1)
	for name, change := range map[string]func(t *testing.T, dir string){
		"content, with its old time": func(t *testing.T, dir string) { overwrite(t, dir+"/lib/a.so") },
		"a second link":              func(t *testing.T, dir string) { require.NoError(t, os.Link(dir+"/lib/a.so", dir+"/../outside")) },
		"a removed file":             func(t *testing.T, dir string) { require.NoError(t, os.Remove(dir+"/lib/a.so")) },
		"a directory that became a link": func(t *testing.T, dir string) {
			require.NoError(t, os.Rename(dir+"/lib", dir+"/moved"))
			require.NoError(t, os.Symlink("moved", dir+"/lib"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := installed(t, old)
			for _, dir := range []string{s.dir, s.dir + "/lib"} {
				require.NoError(t, os.Chmod(dir, 0o700))
			}
			require.NoError(t, os.WriteFile(s.dir+"/lib/stray", nil, 0o600))
			change(t, s.dir)
			_, written := update(t, s, edited(old, "bin/app", 0))
			require.Contains(t, written, "lib/a.so")
		})
	}
}

func TestSealReadsAFileThatChangedDuringTheUpdate(t *testing.T) {
	assumeDisk(t)
	old := storetest.NewSample(1)
	s, next := installed(t, old), edited(old, "bin/app", 0)
	img, err := Open(s.indexed(next.Manifest))
	require.NoError(t, err)
	defer img.Close()
	overwrite(t, s.dir+"/lib/a.so")
	storetest.Fill(t, next, &testImage{img, s})
	require.ErrorIs(t, img.Seal(t.Context()), ErrDamaged)
}

func TestUpdateInPlaceDoesNotOverwriteAFileInUse(t *testing.T) {
	old := storetest.NewSample(1)
	s := installed(t, old)
	f, err := os.Open(s.dir + "/bin/app")
	require.NoError(t, err)
	defer f.Close()
	update(t, s, edited(old, "bin/app", 0))
	first := make([]byte, 1)
	_, err = f.Read(first)
	require.NoError(t, err)
	require.Equal(t, old.Stream[:1], first)
}

// corrupt changes a file as a failing disk would, so that its stamp still matches the index.
func corrupt(t *testing.T, s slot, m *manifest.Manifest, change func(*fileindex.Index)) {
	overwrite(t, s.dir+"/lib/a.so")
	img, err := Open(Config{Dir: s.dir, Manifest: m, ReadOnly: true})
	require.NoError(t, err)
	x := fileindex.Load(s.indexed(m).Index)
	x.Stamps = img.stamps()
	change(x)
	require.NoError(t, x.Save(s.indexed(m).Index))
	require.NoError(t, img.Close())
}

func TestSealFindsCorruptionAfterARebootOrAWeek(t *testing.T) {
	assumeDisk(t)
	old := storetest.NewSample(1)
	for name, tt := range map[string]struct {
		change func(*fileindex.Index)
		want   error
	}{
		"neither":       {func(*fileindex.Index) {}, nil},
		"reboot":        {func(x *fileindex.Index) { x.Boot = "another" }, ErrDamaged},
		"week":          {func(x *fileindex.Index) { x.Hashed -= int64(fileindex.MaxAge.Seconds()) }, ErrDamaged},
		"clock was off": {func(x *fileindex.Index) { x.Hashed += 2 * int64(fileindex.MaxAge.Seconds()) }, ErrDamaged},
	} {
		t.Run(name, func(t *testing.T) {
			s, next := installed(t, old), edited(old, "bin/app", 0)
			corrupt(t, s, old.Manifest, tt.change)
			img, err := Open(s.indexed(next.Manifest))
			require.NoError(t, err)
			defer img.Close()
			storetest.Fill(t, next, &testImage{img, s})
			require.ErrorIs(t, img.Seal(t.Context()), tt.want)
		})
	}
}

func TestKnownCorruptionIsNotInherited(t *testing.T) {
	old := storetest.NewSample(1)
	s := installed(t, old)
	corrupt(t, s, old.Manifest, func(*fileindex.Index) {})
	cfg := s.indexed(old.Manifest)
	cfg.ReadOnly = true
	img, err := Open(cfg)
	require.NoError(t, err)
	first, _ := img.chunksOf(img.find("lib/a.so"))
	_, err = img.ReadChunk(first, nil)
	require.ErrorIs(t, err, ErrDamaged)
	require.NoError(t, img.Close())
	update(t, s, edited(old, "bin/app", 0))
}

// After the cut, the slot receives the same image, a third one, or the old one.
func TestPowerCutDuringAnUpdateInPlace(t *testing.T) {
	old := storetest.NewSample(1)
	next := edited(edited(old, "bin/app", 300<<10), "lib/deep/x/y", 30<<10)
	for at, struck := 1, true; struck; at++ {
		for _, after := range []*storetest.Sample{next, edited(old, "etc/conf", 0), old} {
			s := memorySlot(t)
			update(t, s, old)
			d := &faultyDisk{dir: s.dir, at: at, err: errCut, synced: map[string][]byte{}, named: map[string]bool{}}
			d.files(func(p string) { d.keep(p); d.named[p] = true })
			if img, err := open(s.indexed(next.Manifest), d.step); err == nil {
				for n := 0; n < len(next.Manifest.Chunks) && err == nil; n++ {
					err = img.WriteChunk(n, next.Chunk(n))
				}
				_, _ = img.Seal(t.Context()), img.Close() // they fail after the cut
			}
			struck = d.failedStep != ""
			d.powerCut(t, rand.New(rand.NewPCG(uint64(at), 1)))
			update(t, s, after)
			require.NoError(t, Remove(s.dir))
		}
	}
}

func TestPoolStoresEachChunkOnce(t *testing.T) {
	p, old := PoolIn(t.TempDir()), storetest.NewSample(1)
	next := edited(old, "bin/app", 0)
	add := func(s *storetest.Sample) int {
		missing, _ := p.Missing(s.Manifest)
		require.NoError(t, p.Add(t.Context(), s.Manifest, missing, func(n int) ([]byte, error) { return s.Chunk(n), nil }))
		return len(missing)
	}
	require.Less(t, add(old), len(old.Manifest.Chunks), "the sample repeats chunks")
	require.Equal(t, 1, add(next))
	require.NoError(t, p.Sweep([]*manifest.Manifest{next.Manifest}))
	missing, _ := p.Missing(old.Manifest)
	require.Equal(t, []int{0}, missing)

	img, err := p.Open(next.Manifest, nil)
	require.NoError(t, err)
	defer img.Close()
	require.True(t, img.Sealed())
	require.Equal(t, next.Manifest.Digest(), img.Manifest().Digest())
	all, err := img.ReadRun(0, len(next.Manifest.Chunks), nil)
	require.NoError(t, err)
	require.Equal(t, next.Stream, all)

	overwrite(t, filepath.Join(string(p), next.Manifest.Chunks[3].Digest.String()))
	_, err = img.ReadChunk(3, nil)
	require.ErrorIs(t, err, ErrDamaged)
	require.Equal(t, 1, add(next), "the damaged chunk is added again")

	overwrite(t, filepath.Join(string(p), next.Manifest.Chunks[4].Digest.String()))
	require.True(t, p.Intact(next.Manifest.Chunks[3]))
	require.False(t, p.Intact(next.Manifest.Chunks[4]))
	require.Equal(t, 1, add(next))
}

func TestPoolHoldsOnlyWholeChunks(t *testing.T) {
	p, s := PoolIn(t.TempDir()), storetest.NewSample(1)
	chunks := s.Manifest.Chunks
	require.ErrorIs(t, p.Add(t.Context(), s.Manifest, []int{0, 1, 2, 3}, func(n int) ([]byte, error) {
		if n == 2 {
			return nil, errCut
		}
		return s.Chunk(n), nil
	}), errCut)
	require.NoFileExists(t, p.path(chunks[2].Digest.String()))
	truncated := p.path(chunks[1].Digest.String())
	require.NoError(t, os.Chmod(truncated, 0o600))
	require.NoError(t, os.Truncate(truncated, 1))

	img, err := p.Open(s.Manifest, nil)
	require.NoError(t, err)
	require.Equal(t, []bool{true, false, false}, []bool{img.HasChunk(0), img.HasChunk(1), img.HasChunk(2)})
	require.False(t, img.Sealed())
	require.NoError(t, img.Close())

	require.NoError(t, os.Mkdir(p.path(chunks[2].Digest.String()), 0o700))
	require.Error(t, p.Add(t.Context(), s.Manifest, []int{2}, func(n int) ([]byte, error) { return s.Chunk(n), nil }))
}

// assumeDisk makes the store trust the stamps of a slot in memory.
func assumeDisk(t *testing.T) {
	was := timesShowMappedWrites
	timesShowMappedWrites = func(int) bool { return true }
	t.Cleanup(func() { timesShowMappedWrites = was })
}
