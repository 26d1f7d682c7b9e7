package inventory

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/update"
)

// A smallFiles is an image with one chunk for each file.
type smallFiles struct {
	m      *manifest.Manifest
	chunks [][]byte
}

// newSmallFiles returns an image of n files. Only the last depends on the version.
func newSmallFiles(n int, version string) smallFiles {
	s := smallFiles{m: &manifest.Manifest{Format: manifest.Format, PieceBytes: manifest.MinPieceBytes}}
	for i := range n {
		data := fmt.Appendf(nil, "%0*d", manifest.MinChunkBytes, i)
		if i == n-1 {
			copy(data, version)
		}
		s.m.Entries = append(s.m.Entries, manifest.Entry{Path: fmt.Sprintf("%04d", i), Kind: manifest.File, Mode: 0o644, Bytes: uint64(len(data))})
		s.m.Chunks = append(s.m.Chunks, manifest.Chunk{Digest: manifest.Sum(data), Bytes: uint32(len(data))})
		s.chunks = append(s.chunks, data)
	}
	return s
}

// install writes the missing chunks to a slot and seals it. It returns their number.
func (s smallFiles) install(r *rig, slot update.Slot) (written int) {
	img, err := r.slots.Open(slot, s.m)
	require.NoError(r.t, err)
	written, _ = img.Missing()
	for n, data := range s.chunks {
		require.NoError(r.t, img.WriteChunk(n, data))
	}
	require.NoError(r.t, img.Seal(r.t.Context()))
	require.NoError(r.t, store.Verify(r.t.Context(), img.Dir(), s.m))
	return written
}

// newPrefillRig returns a rig whose slot A holds the first release, and whose slot B is empty.
func newPrefillRig(t *testing.T, files int, reserve int64) *rig {
	r := newRig(t, t.TempDir(), reserve)
	require.NoError(t, os.Mkdir(r.slots.dir(update.B), 0o755))
	newSmallFiles(files, "1.0").install(r, update.A)
	return r
}

func (r *rig) modeOf(slot update.Slot) fs.FileMode {
	info, err := os.Stat(r.slots.dir(slot))
	require.NoError(r.t, err)
	return info.Mode().Perm()
}

func TestTheFirstUpdateWritesOnlyItsChangesIntoAPrefilledSlot(t *testing.T) {
	for version, changes := range map[string]int{"1.0": 0, "1.1": 1} {
		r := newPrefillRig(t, minPrefillEntries, 0)
		require.NoError(t, r.slots.Prefill(t.Context(), update.B))
		require.Nil(t, r.slots.At(update.B), "the copy is not served")
		require.EqualValues(t, 0o700, r.modeOf(update.B), "the copy may have private files")

		require.Equal(t, changes, newSmallFiles(minPrefillEntries, version).install(r, update.B))
		require.Equal(t, r.modeOf(update.A), r.modeOf(update.B))
	}
}

func TestPrefillLeavesASlotAlone(t *testing.T) {
	for name, c := range map[string]struct {
		files   int
		reserve int64
		before  func(*rig)
	}{
		"a small image": {files: 3},
		"a full disk":   {files: minPrefillEntries, reserve: moreThanAnyDisk},
		"a slot with files": {files: minPrefillEntries, before: func(r *rig) {
			require.NoError(t, os.WriteFile(filepath.Join(r.slots.dir(update.B), "own"), nil, 0o644))
		}},
		"a download without files yet": {files: minPrefillEntries, before: func(r *rig) {
			_, err := r.slots.Open(update.B, newSmallFiles(1, "2.0").m)
			require.NoError(t, err)
		}},
	} {
		r := newPrefillRig(t, c.files, c.reserve)
		if c.before != nil {
			c.before(r)
		}
		require.NoError(t, r.slots.Prefill(t.Context(), update.B), name)
		require.NoFileExists(t, filepath.Join(r.slots.dir(update.B), "0001"), name)
	}
}

func TestAnUpdateTakesTheSlotFromAPrefill(t *testing.T) {
	r := newPrefillRig(t, minPrefillEntries, 0)
	ctx, end, ok := r.slots.prefills[update.B].begin(context.Background())
	require.True(t, ok)
	var prefill sync.WaitGroup
	defer prefill.Wait()
	prefill.Go(func() { // a prefill that writes until its last moment
		defer end()
		<-ctx.Done()
		if err := os.WriteFile(filepath.Join(r.slots.dir(update.B), "late"), nil, 0o644); err != nil {
			t.Error(err)
		}
	})
	_, err := r.slots.Open(update.B, newSmallFiles(2, "2.0").m)
	require.NoError(t, err)
	prefill.Wait()
	require.NoFileExists(t, filepath.Join(r.slots.dir(update.B), "late"), "Open empties the slot after the prefill has ended")
}

func TestAnInterruptedPrefillIsNoFailure(t *testing.T) {
	r := newPrefillRig(t, minPrefillEntries, 0)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.NoError(t, r.slots.Prefill(ctx, update.B))
	newSmallFiles(minPrefillEntries, "1.1").install(r, update.B)
}
