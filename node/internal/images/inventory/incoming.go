package inventory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// incomingPrefix is the name prefix of unfinished downloads in the cache's directory. Unlike
// temporary directories, they survive a restart.
const incomingPrefix = "incoming-"

// An Incoming is an image that is being downloaded into the cache. Its pieces are served until Close.
// It has its own directory, so imports and garbage collection do not interfere with it.
type Incoming struct {
	*store.Image
	cache   *Cache
	release func()
}

// OpenIncoming starts or resumes the download of the image m, which is either the image target or a
// delta pack that produces it. Only one Incoming of an image may be open at a time.
func (s *Cache) OpenIncoming(m *manifest.Manifest, target manifest.Digest) (*Incoming, error) {
	dir := filepath.Join(s.dir, incomingPrefix+target.String())
	if m.Digest() != target {
		dir += "-pack"
	}
	if err := durable.MkdirAll(s.dir, 0o700); err != nil {
		return nil, err
	}
	if _, err := os.Stat(dir); err != nil {
		if err := errors.Join(localfs.CheckInodes(dir, len(m.Entries)), statedir.Remove(dir+".journal")); err != nil {
			return nil, err
		}
	}
	img, err := store.Open(store.Config{Dir: dir, Journal: dir + ".journal", Manifest: m, Log: s.log})
	if err != nil {
		return nil, err
	}
	return &Incoming{Image: img, cache: s, release: s.Hold(img)}, nil
}

// Commit verifies the complete image and moves it into the cache, where it replaces an incomplete
// copy.
func (in *Incoming) Commit(ctx context.Context) error {
	if err := in.Seal(ctx); err != nil {
		return err
	}
	s, d := in.cache, in.Digest()
	done, err := s.Lock(ctx)
	if err != nil {
		return err
	}
	defer done()
	removed, err := s.Refs.RemoveIfUnused(d, func() error { return s.Remove(d) })
	if err != nil {
		return err
	} else if !removed {
		return fmt.Errorf("the damaged copy of image %s is being exported", d.Short())
	}
	// The directory moves first. A complete image is served even without its journal.
	dir, journal := s.Paths(d)
	if err := statedir.Remove(journal); err != nil {
		return err
	}
	if err := os.Rename(in.Dir(), dir); err != nil {
		return err
	}
	return errors.Join(os.Rename(in.Dir()+".journal", journal), durable.SyncDir(s.dir), s.Serve(d))
}

// Close stops serving the image, unless it was committed. Downloaded data stays on disk.
func (in *Incoming) Close() error {
	in.release()
	return in.Image.Close()
}

// RemoveIncoming removes the unfinished downloads of each target image for which remove returns true.
// They must not be open.
func (s *Cache) RemoveIncoming(remove func(target manifest.Digest) bool) error {
	entries, err := os.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		name, incoming := strings.CutPrefix(e.Name(), incomingPrefix)
		target, invalid := manifest.ParseDigest(strings.TrimSuffix(strings.TrimSuffix(name, ".journal"), "-pack"))
		switch path := filepath.Join(s.dir, e.Name()); {
		case !incoming || invalid != nil || !remove(target):
		case e.IsDir():
			err = errors.Join(err, store.Remove(path))
		default:
			err = errors.Join(err, statedir.Remove(path))
		}
	}
	return err
}

// Complete reports whether the cache serves every chunk of an image.
func (s *Cache) Complete(d manifest.Digest) bool {
	img := s.At(d)
	return img != nil && img.Complete()
}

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
func (s *Cache) Download(ctx context.Context, m *manifest.Manifest, fetch func(*store.Image) error) error {
	return s.WithTemporary(m, func(img *store.Image) error {
		if err := fetch(img); err != nil {
			return err
		}
		done, err := s.Lock(ctx)
		if err != nil {
			return err
		}
		defer done()
		return s.Import(ctx, img, func(int64) {})
	})
}

// CheckSpace returns a *store.SpaceError unless the cache's disk has space for a copy of the image m.
func (s *Cache) CheckSpace(m *manifest.Manifest) error {
	return cmp.Or(durable.MkdirAll(s.dir, 0o700), localfs.CheckMoreInodes(s.dir, len(m.Entries)), store.Admit(s.dir, store.WithHeadroom(m.Bytes()), s.reserve))
}

// WithTemporary calls use with an empty copy of the image m, which is not served, and then removes it.
func (s *Cache) WithTemporary(m *manifest.Manifest, use func(*store.Image) error) (err error) {
	if err := durable.MkdirAll(s.dir, 0o700); err != nil {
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
	return use(img)
}
