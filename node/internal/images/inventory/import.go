package inventory

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// Import copies the missing chunks of an image from a bundle into the cache, and serves the image.
// The callback progress receives the number of bytes that are present. The caller must hold the
// lock.
func (s *Cache) Import(ctx context.Context, from bundle.Held, progress func(done int64)) error {
	m := from.Manifest()
	d := m.Digest()
	if _, err := s.docs.Put(join.ManifestDocument, m.Encode()); err != nil {
		return err
	}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	dir, journal := s.Paths(d)
	_, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) { // it may have been deleted manually, so discard the stale journal
		err = errors.Join(s.swap(d, servedImage{}), statedir.Remove(journal))
	}
	if err != nil {
		return err
	}
	if held := s.At(d); held != nil && held.Sealed() {
		return nil // already served; a damaged chunk would have cleared the seal
	}
	if err := localfs.CheckInodes(dir, len(m.Entries)); err != nil {
		return err
	}
	img, err := store.Open(store.Config{Dir: dir, Journal: journal, Manifest: m, Log: s.log})
	if err != nil {
		return err
	}
	if err := fill(ctx, dir, img, m, from, s.reserve, progress); err != nil {
		_, missing := img.Missing()
		err = errors.Join(err, img.Close())
		if missing == m.Bytes() && missing > 0 { // nothing was written, and an empty image would be reported as damaged
			err = errors.Join(err, s.Remove(d))
		}
		return err
	}
	if err := img.Close(); err != nil {
		return err
	}
	return s.Serve(d)
}

// fill writes the missing chunks of img and seals it.
func fill(ctx context.Context, dir string, img *store.Image, m *manifest.Manifest, from bundle.Held, reserve int64, progress func(done int64)) error {
	if img.Sealed() {
		return nil
	}
	if err := store.Admit(dir, store.Need(m, img), reserve); err != nil {
		return err
	}
	done := int64(0)
	for i := range m.Chunks {
		progress(done)
		done += int64(m.Chunks[i].Bytes)
		if img.HasChunk(i) {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		data, err := from.ReadChunk(i, nil)
		if err != nil {
			return err
		}
		if err := img.WriteChunk(i, data); err != nil {
			return err
		}
	}
	progress(done)
	return img.Seal(ctx)
}

// CopyTo copies chunks from the cache into an image in a slot. It does nothing if the cache has no
// copy of that image. Errors are only logged, because the caller downloads what is still missing.
func (s *Cache) CopyTo(into *store.Image) {
	from := s.At(into.Digest())
	if from == nil {
		return
	}
	chunks, bytes, err := into.CopyFrom(from)
	if err != nil {
		s.log.Warn("cannot reuse chunks from the imported image", "err", err)
	}
	s.log.Info("copied from the imported image", "chunks", chunks, "bytes", bytes)
}

// SpaceNeeded returns the disk space in bytes that importing a bundle needs: the missing parts of its
// images, plus all its packs.
func (s *Cache) SpaceNeeded(b *bundle.Bundle) (need int64, err error) {
	for _, p := range b.Packs() {
		need += p.Bytes()
	}
	for _, v := range b.Release().Variants {
		m, err := b.Manifest(v.Manifest)
		if err != nil {
			return 0, err
		}
		need += store.Need(m, s.At(v.Manifest))
	}
	return need, nil
}

// ImportPacks imports and serves the delta packs in a bundle that produce images of the bundle's
// release. Like a pack from a member, each pack needs an operator's signature that is valid under
// this node's trust metadata. ImportPacks returns the number of packs that are now available, and
// an error for each remaining pack. These errors are not fatal, because packs are only an
// optimization. The caller must hold the lock.
func (s *Cache) ImportPacks(ctx context.Context, v *verified.View, b *bundle.Bundle) (here int, not []error) {
	taken := map[manifest.Digest]bool{} // count duplicates once
	for i, p := range b.Packs() {
		d, err := s.importPack(ctx, v, b.Release(), p)
		if err != nil {
			not = append(not, fmt.Errorf("pack %d: %w", i, err))
			continue
		}
		taken[d] = true
	}
	return len(taken), not
}

// importPack imports a delta pack and returns the digest of the cached pack. If the cache already
// has a complete pack with the same source and target images, importPack imports nothing and
// returns that pack's digest.
func (s *Cache) importPack(ctx context.Context, v *verified.View, rel *manifest.Release, p *bundle.Pack) (d manifest.Digest, err error) {
	if v.Trust == nil {
		return d, errNoTrust
	}
	x, err := delta.OpenNoticeOf(p.Notice(), v.Root, v.Trust.Roles().Plan, rel)
	if err != nil {
		return d, err
	}
	if old, err := s.Notice(v, x.From, x.To); err == nil {
		if img := s.At(old.Pack); img != nil && img.Complete() {
			return old.Pack, nil
		}
	}
	img, err := p.Image()
	if err != nil {
		return d, err
	}
	if err := x.Fits(img.Manifest()); err != nil {
		return d, err
	}
	if err := s.Import(ctx, img, func(int64) {}); err != nil {
		return d, errors.Join(err, s.removePartial(x.Pack))
	}
	return x.Pack, s.docs.Replace(join.DeltaDocument, p.Notice())
}

// removePartial removes the remains of a failed import.
func (s *Cache) removePartial(d manifest.Digest) error {
	dir, _ := s.Paths(d)
	if _, err := os.Stat(dir); err != nil {
		return nil // nothing to remove
	}
	return s.Remove(d)
}
