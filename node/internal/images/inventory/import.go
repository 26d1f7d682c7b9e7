package inventory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// Import copies the missing and the damaged chunks of an image from a bundle into the cache, and serves the
// image. The callback progress receives the number of bytes that are present. The caller must hold the lock.
func (s *Cache) Import(ctx context.Context, from bundle.Held, progress func(done int64)) error {
	for _, c := range from.Manifest().Chunks {
		if err := ctx.Err(); err != nil {
			return err
		}
		s.pool().Intact(c) // removes a damaged chunk
	}
	return s.ImportThin(ctx, from, progress)
}

// ImportThin is like Import, but does not read the pooled chunks. The build of a thin bundle has checked them.
func (s *Cache) ImportThin(ctx context.Context, from bundle.Held, progress func(done int64)) error {
	m := from.Manifest()
	d, err := s.docs.Put(join.ManifestDocument, m.Encode())
	if err != nil {
		return err
	}
	missing, bytes := s.pool().Missing(m)
	if s.servesTree(d) && readsWhole(ctx, s.At(d)) || len(missing) == 0 && s.IsPooled(d) && s.Complete(d) {
		return nil
	}
	err = cmp.Or(durable.MkdirAll(s.dir, 0o700), localfs.CheckMoreInodes(s.dir, len(missing)), store.Admit(s.dir, store.WithHeadroom(bytes), s.reserve))
	if err != nil {
		return err
	}
	done, had := m.Bytes()-bytes, s.IsPooled(d)
	if !had { // first, so that the chunks of an interrupted import are neither lost nor forgotten
		err = durable.WriteFile(s.marker(d), nil, 0o600)
	}
	if err == nil {
		err = s.pool().Add(ctx, m, missing, func(n int) ([]byte, error) {
			progress(done)
			done += int64(m.Chunks[n].Bytes)
			return from.ReadChunk(n, nil)
		})
	}
	if err != nil {
		if _, left := s.pool().Missing(m); !had && (left == bytes || s.At(d) != nil) { // it would be reported as damaged, or hide a tree
			err = errors.Join(err, s.removePooled(d))
		}
		return err
	}
	progress(done)
	if err := s.Serve(d); err != nil {
		return err
	}
	return errors.Join(s.removeTree(d), s.serveRestored())
}

// readsWhole reports whether every chunk of an image can be read and is intact.
func readsWhole(ctx context.Context, img *store.Image) bool {
	buf := make([]byte, manifest.MaxChunkBytes)
	for n := range img.Manifest().Chunks {
		if _, err := img.ReadChunk(n, buf); err != nil || ctx.Err() != nil {
			return false
		}
	}
	return true
}

// servesTree reports whether a cached image is served from a sealed tree.
func (s *Cache) servesTree(d manifest.Digest) bool {
	dir, _ := s.Paths(d)
	_, err := os.Stat(dir) // it may have been deleted manually
	img := s.At(d)
	return err == nil && img != nil && img.Sealed() && !s.IsPooled(d)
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
	need = lists.Sum(b.Packs(), (*bundle.Pack).Bytes)
	for _, v := range b.Release().Variants {
		m, err := b.Manifest(v.Manifest)
		if err != nil {
			return 0, err
		}
		if _, missing := s.pool().Missing(m); !s.servesTree(v.Manifest) {
			need += store.WithHeadroom(missing)
		}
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
		return d, errors.Join(err, s.Remove(x.Pack))
	}
	return x.Pack, s.docs.Replace(join.DeltaDocument, p.Notice())
}
