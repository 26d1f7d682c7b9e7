package inventory

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

func TestRemovalKeepsTheChunksOfOtherImages(t *testing.T) {
	data := noise(1)
	kept, removed := newSample(t, "1", data), newSample(t, "2", append(noise(1), noise(2)...))
	for _, restart := range []bool{false, true} {
		r := newRig(t, t.TempDir(), 0)
		require.NoError(t, r.add(kept))
		require.NoError(t, r.add(removed))
		if restart {
			require.NoError(t, r.Close())
		}
		require.NoError(t, r.Remove(removed.digest))
		require.NoError(t, r.Resume(t.Context()))
		got, err := r.read(kept)
		require.NoError(t, err)
		require.Equal(t, data, got)
		_, err = r.read(removed)
		require.ErrorIs(t, err, ErrNotFound)
		require.False(t, r.pool().Has(removed.m.Chunks[len(removed.m.Chunks)-1]))
	}
}

func TestImagesShareChunks(t *testing.T) {
	r, short, long := newRig(t, t.TempDir(), 0), newSample(t, "1", noise(1)), newSample(t, "2", append(noise(1), noise(2)...))
	require.NoError(t, r.add(short))
	counted := map[manifest.Digest]bool{}
	for _, want := range []int64{short.m.Bytes(), 0} {
		size, err := r.Size(short.digest, counted)
		require.NoError(t, err)
		require.Equal(t, want, size, "each chunk counts once")
	}

	damage(t, r.chunkFile(short))
	_, err := r.At(short.digest).ReadChunk(0, nil)
	require.ErrorIs(t, err, store.ErrDamaged)
	require.NoError(t, r.add(long))
	require.True(t, r.Complete(short.digest), "the import has replaced the damaged chunk")
}

func TestImportServesAStoredImageAgain(t *testing.T) {
	r, s := newRig(t, t.TempDir(), 0), newSample(t, "1", noise(1))
	require.NoError(t, r.download(s).Commit(t.Context()))
	for range 2 { // a tree, and then the pool
		require.NoError(t, r.Close())
		require.NoError(t, r.add(s))
		require.True(t, r.Complete(s.digest))
	}
}

func TestImportRestoresDeletedFiles(t *testing.T) {
	r, s := newRig(t, t.TempDir(), 0), newSample(t, "1", noise(1))
	require.NoError(t, r.download(s).Commit(t.Context()))
	for range 2 { // a tree, and then the pool
		require.NoError(t, store.Remove(r.At(s.digest).Dir()))
		require.NoError(t, r.add(s))
		_, err := r.read(s)
		require.NoError(t, err)
	}
}

func TestInterruptedImportIsNotServed(t *testing.T) {
	r, s := newRig(t, t.TempDir(), 0), newSample(t, "1", noise(1))
	for stored := range 2 {
		require.ErrorIs(t, r.add(interrupted{s, stored}), fs.ErrClosed)
		require.Nil(t, r.At(s.digest))
		require.Equal(t, stored > 0, r.IsPooled(s.digest), "the stored chunks are kept for the next attempt")
	}
	require.NoError(t, r.add(s))
	require.True(t, r.Complete(s.digest))
}

func TestInterruptedImportDoesNotHideADamagedTree(t *testing.T) {
	r, s := newRig(t, t.TempDir(), 0), newSample(t, "1", noise(1))
	require.NoError(t, r.download(s).Commit(t.Context()))
	damage(t, filepath.Join(r.At(s.digest).Dir(), "data"))
	_, err := r.At(s.digest).ReadChunk(0, nil)
	require.ErrorIs(t, err, store.ErrDamaged)
	require.ErrorIs(t, r.add(interrupted{s, 1}), fs.ErrClosed)
	require.False(t, r.IsPooled(s.digest))
}

// An export finds damage wherever the image is stored. The image is then incomplete until an import
// repairs it.
func TestDamagedImageIsNotExported(t *testing.T) {
	s := newSample(t, "1", noise(1))
	for place, put := range map[string]func(*rig) (file string){
		"pool": func(r *rig) string { require.NoError(r.t, r.add(s)); return r.chunkFile(s) },
		"slot": func(r *rig) string { return filepath.Join(r.install(update.A, s).Dir(), "data") },
		"tree": func(r *rig) string {
			require.NoError(r.t, r.download(s).Commit(r.t.Context()))
			return filepath.Join(r.At(s.digest).Dir(), "data")
		},
	} {
		t.Run(place, func(t *testing.T) {
			r := newRig(t, t.TempDir(), 0)
			export := func() (*Export, error) { return r.OpenExport(t.Context(), nil, s.file.Release(), false) }
			_, err := export()
			require.ErrorIs(t, err, ErrNotFound)

			damage(t, put(r))
			x, err := export()
			require.NoError(t, err)
			require.True(t, r.Refs.InUse(s.digest))
			_, err = x.Images[s.digest].ReadChunk(0, nil)
			require.ErrorIs(t, err, store.ErrDamaged)
			require.NoError(t, x.Close())
			require.False(t, r.Complete(s.digest) || r.InSlot(s.digest))
			if _, err = export(); place == "slot" {
				require.ErrorIs(t, err, ErrNotFound)
			} else {
				require.ErrorIs(t, err, store.ErrDamaged)
				require.Len(t, r.Damaged(), 1)
			}
			require.False(t, r.Refs.InUse(s.digest))

			require.Error(t, r.add(interrupted{s, 0}))
			require.Equal(t, place == "pool", r.IsPooled(s.digest), "a failed repair removes nothing")
			require.NoError(t, r.add(s))
			require.Empty(t, r.Damaged())
			got, err := r.read(s)
			require.NoError(t, err)
			require.Equal(t, noise(1), got)
		})
	}
}

func TestOnlyASealedSlotCountsAsACopy(t *testing.T) {
	r, s := newRig(t, t.TempDir(), 0), newSample(t, "1", noise(1))
	img, err := r.slots.Open(update.B, s.m)
	require.NoError(t, err)
	s.fill(t, img, 0)
	require.False(t, r.InSlot(s.digest))
	require.NoError(t, img.Seal(t.Context()))
	require.True(t, r.InSlot(s.digest))
	require.False(t, r.InSlot(manifest.Digest{1}))
	_, err = r.slots.Open(update.B, s.m)
	require.NoError(t, err)
	require.True(t, r.InSlot(s.digest), "opening the slot again keeps its image")
}

func TestDownloadIsVerifiedBeforeItEntersTheCache(t *testing.T) {
	r, s := newRig(t, t.TempDir(), 0), newSample(t, "1", noise(1))
	in := r.download(s)
	damage(t, filepath.Join(in.Dir(), "data"))
	require.ErrorIs(t, in.Commit(t.Context()), store.ErrDamaged)
	require.ErrorIs(t, in.Commit(t.Context()), store.ErrIncomplete)
	require.Nil(t, r.At(s.digest))

	s.fill(t, in.Image, 0)
	done := r.Refs.Hold(s.digest)
	require.ErrorContains(t, in.Commit(t.Context()), "is being exported")
	done()
	require.NoError(t, in.Commit(t.Context()))
	require.True(t, r.Complete(s.digest))
}

func TestDownloadStopsWaitingForTheLock(t *testing.T) {
	r, s := newRig(t, t.TempDir(), 0), newSample(t, "1", noise(1))
	in := r.download(s)
	require.NoError(t, in.Seal(t.Context()))
	unlock, err := r.Lock(t.Context())
	require.NoError(t, err)
	defer unlock()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, in.Commit(ctx), context.Canceled)
	require.ErrorIs(t, r.Download(ctx, s.m, func(*store.Image) error { return nil }), context.Canceled)
	require.False(t, r.IsPooled(s.digest))
}

func TestCleanupRemovesOnlyUnfinishedWork(t *testing.T) {
	r := newRig(t, t.TempDir(), 0)
	stored, wanted, abandoned := newSample(t, "1", noise(1)), newSample(t, "2", noise(2)), newSample(t, "3", noise(3))
	require.NoError(t, r.download(stored).Commit(t.Context()))
	keep, drop := r.download(wanted), r.download(abandoned)
	require.NoError(t, drop.Close())
	pack, err := r.OpenIncoming(stored.m, wanted.digest)
	require.NoError(t, err)
	require.NoError(t, pack.Close())
	leftover := filepath.Join(r.dir, TempPrefix+"1")
	require.NoError(t, os.Mkdir(leftover, 0o700))

	require.NoError(t, r.RemoveIncoming(func(d manifest.Digest) bool { return d != wanted.digest }))
	require.NoError(t, r.Resume(t.Context()))
	require.NoDirExists(t, drop.Dir())
	require.NoDirExists(t, leftover)
	require.FileExists(t, filepath.Join(keep.Dir(), "data"))
	require.NotEqual(t, keep.Dir(), pack.Dir())
	_, err = r.read(stored)
	require.NoError(t, err)
}

func TestFailedDownloadOrPackStoresNothing(t *testing.T) {
	r, s := newRig(t, t.TempDir(), 0), newSample(t, "1", noise(1))
	require.ErrorIs(t, r.Download(t.Context(), s.m, func(*store.Image) error { return fs.ErrClosed }), fs.ErrClosed)
	invalid := &manifest.Manifest{}
	require.ErrorIs(t, r.Download(t.Context(), invalid, nil), manifest.ErrInvalid)
	_, err := r.OpenIncoming(invalid, invalid.Digest())
	require.ErrorIs(t, err, manifest.ErrInvalid)
	pack := t.TempDir()
	require.Error(t, r.StorePack(t.Context(), nil, operatorKey, pack, delta.Notice{}))
	require.NoError(t, os.WriteFile(filepath.Join(pack, delta.PackFile), []byte("pack"), 0o600))
	require.NoError(t, os.Remove(r.dir))
	require.ErrorContains(t, r.StorePack(t.Context(), nil, operatorKey, pack, delta.Notice{}), "store a delta pack")
	require.Zero(t, r.Len())
}

// A pack moves between nodes in a .star file only if it is signed, intact and fits on the disk.
func TestPackIsVerifiedOnExportAndImport(t *testing.T) {
	data := noise(1)
	old := newSample(t, "1", data)
	for i := 0; i < len(data); i += 4 << 10 {
		data[i]++
	}
	next, r, v := newSample(t, "2", data), newRig(t, t.TempDir(), 0), signedView(t)
	require.NoError(t, r.add(old))
	require.NoError(t, r.add(next))
	build := func(key ed25519.PrivateKey) error {
		_, err := r.BuildPacks(t.Context(), v, key, old.file.Release(), next.file.Release(), func(int64, int64) {})
		return err
	}
	require.ErrorContains(t, build(ed25519.NewKeyFromSeed(noise(1)[:ed25519.SeedSize])), "cannot sign delta packs")
	require.NoError(t, build(operatorKey))
	notice, err := r.Notice(v, old.digest, next.digest)
	require.NoError(t, err)
	_, err = r.Notice(&verified.View{}, old.digest, next.digest)
	require.ErrorIs(t, err, verified.ErrNoDocument)
	known := r.know(old.file.Release(), next.file.Release())
	use := r.Uses(v, known, r.Needs(v, known, nil), nil)[notice.Pack]
	require.Equal(t, &Use{Names: []string{"pack app 1 → 2 all"}, Pack: true, Need: Need{Reason: "the swarm is not bootstrapped yet"}}, use)
	export := func(s sample) *bundle.Bundle {
		held, err := r.OpenExport(t.Context(), v, s.file.Release(), true)
		require.NoError(t, err)
		x, err := bundle.NewExport(s.file.ReleaseBytes(), s.file.ProvenanceBytes(), nil, held.Images, held.Packs)
		require.NoError(t, err)
		var file bytes.Buffer
		require.NoError(t, x.Write(t.Context(), &file))
		require.NoError(t, held.Close())
		path := filepath.Join(t.TempDir(), "app.star")
		require.NoError(t, os.WriteFile(path, file.Bytes(), 0o600))
		return openBundle(t, path)
	}

	require.Empty(t, export(old).Packs())
	b := export(next)
	for name, c := range map[string]struct {
		view     *verified.View
		reserve  int64
		imported int
	}{
		"signed":            {v, 0, 1},
		"no disk space":     {v, moreThanAnyDisk, 0},
		"no trust metadata": {&verified.View{}, 0, 0},
		"another swarm":     {&verified.View{Trust: v.Trust}, 0, 0},
	} {
		to := newRig(t, t.TempDir(), c.reserve)
		imported, refused := to.ImportPacks(t.Context(), c.view, b)
		require.Equal(t, c.imported, imported, name)
		require.Len(t, refused, 1-c.imported, name)
		require.Equal(t, c.imported, to.Len(), name)
	}

	damage(t, filepath.Join(r.At(notice.Pack).Dir(), delta.PackFile))
	require.Empty(t, export(next).Packs())
	_, err = r.At(notice.Pack).ReadChunk(0, nil)
	require.ErrorIs(t, err, store.ErrDamaged)
	require.Empty(t, export(next).Packs())
	_, refused := r.ImportPacks(t.Context(), v, b)
	require.Empty(t, refused)
	require.Len(t, export(next).Packs(), 1, "the import has repaired the pack")

	r.docs.Protect(func(join.DocumentKind) map[manifest.Digest]bool { // so that the notices exceed their limit
		return map[manifest.Digest]bool{delta.Name(old.digest, next.digest): true}
	})
	for i := range bundle.MaxPacks {
		notice.From = manifest.Digest{1, byte(i)}
		require.NoError(t, r.docs.Replace(join.DeltaDocument, notice.Seal(v.Root, operatorKey).Encode()))
	}
	held, err := r.OpenExport(t.Context(), v, next.file.Release(), true)
	require.NoError(t, err)
	require.Len(t, held.Packs, bundle.MaxPacks)
	require.NoError(t, held.Close())
}

func TestImportRepairsDamageThatNoReadHasFound(t *testing.T) {
	s := newSample(t, "1", noise(1))
	for _, pooled := range []bool{true, false} {
		r := newRig(t, t.TempDir(), 0)
		if pooled {
			require.NoError(t, r.add(s))
			damage(t, r.chunkFile(s))
		} else {
			require.NoError(t, r.download(s).Commit(t.Context()))
			damage(t, filepath.Join(r.At(s.digest).Dir(), "data"))
		}
		require.NoError(t, r.add(s))
		got, err := r.read(s)
		require.NoError(t, err)
		require.Equal(t, noise(1), got)
	}
}

func TestAReservedImageIsNotRemoved(t *testing.T) {
	r, kept, other := newRig(t, t.TempDir(), 0), newSample(t, "1", noise(1)), newSample(t, "2", noise(2))
	require.NoError(t, r.add(kept))
	require.NoError(t, r.add(other))
	removes := func(s sample) bool {
		gone, err := r.RemoveIfUnused(s.digest)
		require.NoError(t, err)
		require.Equal(t, gone, !r.pool().Has(s.m.Chunks[0]))
		return gone
	}
	reservation, err := r.pool().Reserve()
	require.NoError(t, err)
	require.False(t, removes(other))
	reservation.Release(kept.digest)
	require.True(t, removes(other))
	require.False(t, removes(kept))
	require.True(t, r.IsReserved(kept.digest))
	reservation.Release()
	require.True(t, removes(kept))
}
