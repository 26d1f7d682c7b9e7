package inventory

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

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
