package inventory

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
)

// ReadFile returns a file of at most limit bytes from a complete image in the cache or a slot. The
// error is ErrNotFound if this node does not have the image.
func (s *Cache) ReadFile(image manifest.Digest, name string, limit uint64) ([]byte, error) {
	defer s.Refs.Hold(image)()
	img, err := s.openComplete(image)
	if err != nil {
		return nil, err
	}
	data, err := bundle.ReadFile(img, name, limit)
	return data, errors.Join(err, img.Close())
}

// Download adds a small image to the cache. The function fetch fills a temporary copy, so the cache
// is not locked while members are slow to respond.
func (s *Cache) Download(ctx context.Context, m *manifest.Manifest, fetch func(*store.Image) error) (err error) {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(s.dir, TempPrefix)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Remove(dir)) }()
	img, err := store.Open(store.Config{Dir: filepath.Join(dir, "image"), Journal: filepath.Join(dir, "journal"), Manifest: m, Log: s.log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, img.Close()) }()
	if err := fetch(img); err != nil {
		return err
	}
	done, err := s.Lock(ctx)
	if err != nil {
		return err
	}
	defer done()
	return s.Import(ctx, img, func(int64) {})
}
