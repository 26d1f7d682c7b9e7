package inventory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// An Export holds the open images of a release while the release is exported. The images cannot be
// removed until Close is called.
type Export struct {
	Images map[manifest.Digest]bundle.Held
	Packs  []bundle.Carried

	opened   []*store.Image
	releases []func() // release the references to the images
}

// An exported image is a separate handle on the image served, which may be nil.
type exported struct {
	*store.Image
	served *store.Image
}

// ReadChunk reads a damaged chunk again through the served image, which then records the damage.
func (x exported) ReadChunk(n int, buf []byte) ([]byte, error) {
	data, err := x.Image.ReadChunk(n, buf)
	if errors.Is(err, store.ErrDamaged) && x.served != nil {
		return x.served.ReadChunk(n, buf)
	}
	return data, err
}

// OpenExport opens all images of a release, from the slots or the cache. It returns ErrNotFound if
// an image is missing, and store.ErrDamaged if one is known to be damaged. If the parameter packs is
// set, it also opens the complete delta packs that produce the release's images.
func (s *Cache) OpenExport(ctx context.Context, v *verified.View, rel *manifest.Release, packs bool) (*Export, error) {
	r := &Export{Images: map[manifest.Digest]bundle.Held{}}
	var without []string
	for _, variant := range rel.Variants {
		r.releases = append(r.releases, s.Refs.Hold(variant.Manifest))
		img, err := s.openComplete(variant.Manifest)
		if errors.Is(err, ErrNotFound) && s.At(variant.Manifest) != nil {
			err = fmt.Errorf("export %s%s: %w: the stored image has damaged or missing chunks", displayName(rel), human.VariantSuffix(variant.Name), store.ErrDamaged)
		} else if errors.Is(err, ErrNotFound) {
			without = append(without, displayName(rel)+human.VariantSuffix(variant.Name))
			continue
		}
		if err != nil {
			return nil, errors.Join(err, r.Close())
		}
		r.opened = append(r.opened, img)
		r.Images[variant.Manifest] = exported{img, cmp.Or(s.At(variant.Manifest), s.inSlot(variant.Manifest))}
	}
	if len(without) > 0 {
		return nil, errors.Join(fmt.Errorf("%w: %s: an export needs every image of the release; wait for the download to finish, or export from the node that imported the release", ErrNotFound, strings.Join(without, ", ")), r.Close())
	}
	if packs {
		if err := s.readPacks(ctx, v, rel, r); err != nil {
			return nil, errors.Join(err, r.Close())
		}
	}
	return r, nil
}

// openComplete opens a separate read-only handle on a complete image in the cache or a slot. If the
// slot is later overwritten with another image, the handle stays open, but later reads detect that
// the data has changed.
func (s *Cache) openComplete(d manifest.Digest) (*store.Image, error) {
	if img := s.At(d); img != nil && img.Complete() {
		return s.Open(d)
	}
	img := s.inSlot(d)
	if img == nil {
		return nil, fmt.Errorf("%w: %s", ErrNotFound, d.Short())
	}
	return s.reopen(img)
}

// reopen opens a second, read-only handle on a served image.
func (s *Cache) reopen(img *store.Image) (*store.Image, error) {
	return store.Open(store.Config{Dir: img.Dir(), Manifest: img.Manifest(), ReadOnly: true, Log: s.log})
}

// readPacks adds to r the delta packs that produce the release's images. It skips unreadable packs,
// because the bundle's recipient can download chunks instead.
func (s *Cache) readPacks(ctx context.Context, v *verified.View, rel *manifest.Release, r *Export) error {
	all, err := s.docs.All(join.DeltaDocument)
	if err != nil {
		return err
	}
	for _, d := range all {
		data, err := s.docs.Get(join.DeltaDocument, d)
		if err != nil || len(r.Packs) == bundle.MaxPacks {
			continue // evicted or damaged, or the bundle is full
		}
		x, err := delta.OpenNoticeOf(data, v.Root, v.Trust.Roles().Plan, rel)
		if err != nil {
			continue // for another release, or signed with a key that is not valid any more
		}
		done := s.Refs.Hold(x.Pack)
		img, err := s.openPack(ctx, x.Pack)
		if err != nil {
			done()
			s.log.Warn("cannot export a delta pack", "pack", x.Pack.Short(), "err", err)
			continue
		}
		r.releases, r.opened = append(r.releases, done), append(r.opened, img)
		r.Packs = append(r.Packs, bundle.Carried{Notice: data, Image: img})
	}
	return ctx.Err()
}

// openPack opens a complete pack from the cache or from a component, and verifies all its chunks.
func (s *Cache) openPack(ctx context.Context, d manifest.Digest) (*store.Image, error) {
	img, err := s.openComplete(d)
	for _, r := range s.slots {
		if used := r.usedPack(d); err != nil && used != nil && used.Complete() {
			img, err = s.reopen(used)
		}
	}
	if err != nil {
		return nil, err
	}
	buf := make([]byte, manifest.MaxChunkBytes)
	for i := range img.Manifest().Chunks {
		if _, err := img.ReadChunk(i, buf); err != nil || ctx.Err() != nil {
			return nil, errors.Join(err, ctx.Err(), img.Close())
		}
	}
	return img, nil
}

// Close releases the images. It is idempotent.
func (r *Export) Close() error {
	errs := lists.Map(r.opened, (*store.Image).Close)
	for _, done := range r.releases {
		done()
	}
	r.opened, r.releases = nil, nil
	return errors.Join(errs...)
}
