package inventory

import (
	"errors"
	"os"
	"time"

	"github.com/starling-swarm/starling/artifacts/filetime"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// The cache holds an image in one of two forms. An imported image is in the pool, where releases share their
// chunks, and an empty file marks it. A downloaded image or a pack that was built here is a directory tree,
// and so are the imports of older builds.

const pooledSuffix = ".pooled"

func (s *Cache) pool() store.Pool { return store.PoolIn(s.dir) }

func (s *Cache) marker(d manifest.Digest) string { return s.pool().Marker(d) }

// IsReserved reports whether a running command needs the chunks of an image; see store.Reservation.
func (s *Cache) IsReserved(d manifest.Digest) bool {
	free, _ := s.pool().IfUnreserved(d, func() error { return nil })
	return !free
}

// RemoveIfUnused is like Remove, but keeps an image that is being read or is reserved. It reports whether it
// has removed the image.
func (s *Cache) RemoveIfUnused(d manifest.Digest) (gone bool, err error) {
	_, err = s.pool().IfUnreserved(d, func() (err error) {
		gone, err = s.Refs.RemoveIfUnused(d, func() error { return s.Remove(d) })
		return err
	})
	return gone, err
}

// IsPooled reports whether a cached image is in the pool.
func (s *Cache) IsPooled(d manifest.Digest) bool {
	_, err := os.Stat(s.marker(d))
	return err == nil
}

// removePooled removes an image from the pool, with the chunks that no other image has.
func (s *Cache) removePooled(d manifest.Digest) error {
	if !s.IsPooled(d) {
		return nil
	}
	all, _, err := s.List()
	if err = errors.Join(err, statedir.Remove(s.marker(d))); err != nil {
		return err
	}
	var keep []*manifest.Manifest
	for _, other := range all {
		if !s.IsPooled(other) {
			continue
		}
		if img := s.At(other); img != nil {
			keep = append(keep, img.Manifest())
			continue
		}
		m, err := s.manifest(other)
		if err != nil { // any chunk may belong to that image, and a member can supply its manifest again
			s.log.Warn("unused chunks are kept until the next image is removed, because a manifest cannot be read", "image", other.Short(), "err", err)
			return nil
		}
		keep = append(keep, m)
	}
	return s.pool().Sweep(keep)
}

// Since returns when an image was added to the cache.
func (s *Cache) Since(d manifest.Digest) (time.Time, error) {
	path, _ := s.Paths(d)
	if s.IsPooled(d) {
		path = s.marker(d)
	}
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}, err
	}
	return filetime.Modified(info), nil
}

// Size returns the size of a cached image on disk. Pooled chunks count only if they are not in counted, to
// which Size adds them.
func (s *Cache) Size(d manifest.Digest, counted map[manifest.Digest]bool) (int64, error) {
	dir, _ := s.Paths(d)
	bytes, err := store.Size(dir)
	if img := s.At(d); img != nil && s.IsPooled(d) {
		for n, c := range img.Manifest().Chunks {
			if !counted[c.Digest] && img.HasChunk(n) {
				counted[c.Digest], bytes = true, bytes+int64(c.Bytes)
			}
		}
	}
	return bytes, err
}

// serveRestored serves the pooled images again whose damaged chunks another image's import has replaced.
func (s *Cache) serveRestored() (err error) {
	for _, img := range s.Damaged() {
		if missing, _ := s.pool().Missing(img.Manifest()); len(missing) == 0 && s.IsPooled(img.Digest()) {
			err = errors.Join(err, s.Serve(img.Digest()))
		}
	}
	return err
}
