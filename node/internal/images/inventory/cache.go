// Package inventory manages the images on this machine: those in the components' slots, and a cache of
// imported images and delta packs. All of them are served to other members until they are removed.
// The package also determines which images are still needed, opens them for export, and builds
// delta packs.
package inventory

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

// ErrNotFound is returned for an image that this node does not have. Import its .star file.
var ErrNotFound = errors.New("node: image not stored on this node")

// Cache holds the images outside the slots and has references to the slots. It is safe for
// concurrent use. Callers must hold Lock to add or remove images.
type Cache struct {
	dir     string
	docs    verified.Documents
	reserve int64 // disk space in bytes that images must leave free
	log     *slog.Logger
	// Hold serves an image to other members until release is called. It must be set before the
	// Cache is used.
	Hold func(artifacts.Store) (release func())
	// want requests a document from other members in the background. It returns false if it cannot
	// do so now.
	want  func(join.DocumentKind, manifest.Digest) bool
	slots []*Slots // one per component

	locked chan struct{} // semaphore for Lock
	Added  chan struct{} // capacity 1; signals that an image was added
	Refs   References    // counts readers that have opened an image separately

	mu       sync.Mutex // guards the fields below; never held across I/O
	all      map[manifest.Digest]servedImage
	watchers []*watcher // waiting downloads, oldest first
}

// A watcher is notified when an image is added to the cache.
type watcher struct {
	image  manifest.Digest
	notify func() // must not block
}

// A servedImage is served to other members until release is called.
type servedImage struct {
	img      *store.Image
	release  func()
	readOnly bool
}

// close stops serving the image and closes it. It does nothing for the zero value.
func (h servedImage) close() error {
	if h.img == nil {
		return nil
	}
	h.release()
	return h.img.Close()
}

// New returns a Cache that stores images in dir and their manifests in docs.
func New(dir string, docs verified.Documents, reserve int64, want func(join.DocumentKind, manifest.Digest) bool, log *slog.Logger) *Cache {
	return &Cache{
		dir: dir, docs: docs, reserve: reserve, want: want, log: log,
		locked: make(chan struct{}, 1), Added: make(chan struct{}, 1), all: map[manifest.Digest]servedImage{},
	}
}

// Lock waits for exclusive permission to add or remove images, and returns the unlock function.
func (s *Cache) Lock(ctx context.Context) (done func(), err error) {
	select {
	case s.locked <- struct{}{}:
		return func() { <-s.locked }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Watch calls the callback whenever the image with digest d is added to the cache. Call the
// returned function to stop watching.
func (s *Cache) Watch(d manifest.Digest, tell func()) (done func()) {
	w := &watcher{d, tell}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watchers = append(s.watchers, w)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.watchers = slices.DeleteFunc(s.watchers, func(o *watcher) bool { return o == w })
	}
}

// notify calls the watchers of an image.
func (s *Cache) notify(d manifest.Digest) {
	s.mu.Lock()
	all := slices.Clone(s.watchers)
	s.mu.Unlock()
	for _, w := range all {
		if w.image == d {
			w.notify()
		}
	}
}

// At returns the cached image with this digest, or nil.
func (s *Cache) At(d manifest.Digest) *store.Image {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[d].img
}

// Len returns the number of served images and packs outside the slots.
func (s *Cache) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.all)
}

// Damaged returns the cached images that are known to lack chunks, in no particular order.
func (s *Cache) Damaged() (all []*store.Image) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, h := range s.all {
		if !h.img.Complete() {
			all = append(all, h.img)
		}
	}
	return all
}

// Held returns the digests of the images that are served from the cache or from a slot, in no
// particular order. An image that is in both appears twice.
func (s *Cache) Held() []manifest.Digest {
	s.mu.Lock()
	all := slices.AppendSeq(make([]manifest.Digest, 0, len(s.all)+2*len(s.slots)), maps.Keys(s.all))
	s.mu.Unlock()
	for _, r := range s.slots {
		for _, slot := range []update.Slot{update.A, update.B} {
			if img := r.At(slot); img != nil {
				all = append(all, img.Digest())
			}
		}
	}
	return all
}

// swap stops serving the image with digest d. If the image given as next is not zero, it takes the
// old image's place.
func (s *Cache) swap(d manifest.Digest, next servedImage) error {
	s.mu.Lock()
	old := s.all[d]
	delete(s.all, d)
	if next.img != nil {
		s.all[d] = next
	}
	s.mu.Unlock()
	return old.close()
}

// Close stops serving all images.
func (s *Cache) Close() error {
	s.mu.Lock()
	all := slices.Collect(maps.Keys(s.all))
	s.mu.Unlock()
	return errors.Join(lists.Map(all, func(d manifest.Digest) error { return s.swap(d, servedImage{}) })...)
}

// Paths returns the directory and the journal file of a cached image that is a tree.
func (s *Cache) Paths(d manifest.Digest) (dir, journal string) {
	return filepath.Join(s.dir, d.String()), filepath.Join(s.dir, d.String()+".journal")
}

// Serve serves a cached image until it is removed or the Cache is closed.
func (s *Cache) Serve(d manifest.Digest) error {
	img, err := s.Open(d)
	if err != nil {
		return err
	}
	if err := s.swap(d, servedImage{img: img, release: s.Hold(img)}); err != nil {
		return err
	}
	s.notify(d)
	async.Signal(s.Added)
	return nil
}

// Open opens a cached image for reading.
func (s *Cache) Open(d manifest.Digest) (*store.Image, error) {
	m, err := s.manifest(d)
	if err != nil {
		return nil, err
	}
	if s.IsPooled(d) {
		return s.pool().Open(m, s.log)
	}
	dir, journal := s.Paths(d)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s", ErrNotFound, d.Short())
	}
	return store.Open(store.Config{Dir: dir, Journal: journal, Manifest: m, ReadOnly: true, Log: s.log})
}

func (s *Cache) manifest(d manifest.Digest) (*manifest.Manifest, error) {
	data, err := s.docs.Get(join.ManifestDocument, d)
	if err != nil {
		return nil, fmt.Errorf("%w: %s", ErrNotFound, d.Short())
	}
	return manifest.Decode(data)
}

// List returns the digests of all cached images, served or not, in sorted order. It also returns
// the paths of temporary directories.
func (s *Cache) List() (images []manifest.Digest, unfinished []string, err error) {
	entries, err := os.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), TempPrefix) {
			unfinished = append(unfinished, filepath.Join(s.dir, e.Name()))
		} else if d, err := manifest.ParseDigest(strings.TrimSuffix(e.Name(), pooledSuffix)); err == nil && e.IsDir() != strings.HasSuffix(e.Name(), pooledSuffix) {
			images = append(images, d)
		}
	}
	slices.SortStableFunc(images, func(a, b manifest.Digest) int { return strings.Compare(a.String(), b.String()) })
	return slices.Compact(images), unfinished, nil
}

// Resume serves the cached images after a restart and removes temporary directories.
func (s *Cache) Resume(ctx context.Context) error {
	done, err := s.Lock(ctx)
	if err != nil {
		return nil // the node is shutting down
	}
	defer done()
	images, unfinished, err := s.List()
	if err != nil { // the node can run without the cache
		s.log.Warn("cannot read the image directory", "err", err)
	}
	for _, dir := range unfinished {
		if err := store.Remove(dir); err != nil {
			s.log.Warn("cannot remove incomplete images", "err", err)
		}
	}
	for _, d := range images {
		if err := s.Serve(d); err != nil {
			s.log.Warn("cannot serve an image", "image", d.Short(), "err", err)
		}
	}
	return nil
}

// Remove stops serving a cached image and deletes it. The caller must hold the lock.
func (s *Cache) Remove(d manifest.Digest) error {
	return errors.Join(s.swap(d, servedImage{}), s.removeTree(d), s.removePooled(d))
}

// removeTree removes the directory tree of a cached image, if it has one.
func (s *Cache) removeTree(d manifest.Digest) error {
	dir, journal := s.Paths(d)
	if err := statedir.Remove(journal); err != nil {
		return err
	}
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	// Rename the tree first. After a crash, a partly deleted tree would be served as complete.
	gone := filepath.Join(s.dir, TempPrefix+d.String())
	if err := errors.Join(store.Remove(gone), os.Rename(dir, gone), durable.SyncDir(s.dir)); err != nil {
		return err
	}
	return store.Remove(gone)
}

// TempPrefix is the name prefix of temporary directories in the cache: packs being built, and images
// being downloaded or removed. Leftovers are deleted at the next start.
const TempPrefix = "pack-"

// References counts the readers of cached images, so that an image is not removed while it is read.
// The zero value is ready to use. It is safe for concurrent use.
type References struct {
	mu     sync.Mutex // guards counts
	counts map[manifest.Digest]int
}

// Hold protects an image from removal until the returned function is called. That function must be
// called only once.
func (l *References) Hold(d manifest.Digest) (done func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.counts == nil {
		l.counts = map[manifest.Digest]int{}
	}
	l.counts[d]++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.counts[d]--; l.counts[d] == 0 {
			delete(l.counts, d)
		}
	}
}

// RemoveIfUnused calls the function remove if the image has no readers, and blocks new readers
// until that function returns. The result ok reports whether the function was called.
func (l *References) RemoveIfUnused(d manifest.Digest, remove func() error) (ok bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.counts[d] > 0 {
		return false, nil
	}
	return true, remove()
}

// InUse reports whether an image has readers.
func (l *References) InUse(d manifest.Digest) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts[d] > 0
}
