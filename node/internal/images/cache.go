// Package images keeps the images of this machine: those in the slots of its components, and
// beside them what was imported here, and packs. All are served to other members until they are
// removed. It says which of them are still needed, reads them for an export, and makes packs.
package images

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// ErrNone is returned for an image that is not served here: import its .star file.
var ErrNone = errors.New("node: image not here")

// Cache is the images beside the slots, and knows of those in them. It is safe for concurrent
// use; whoever adds or removes some takes Lock first.
type Cache struct {
	dir     string
	docs    verified.Documents
	reserve int64 // bytes of the disk that images leave free
	log     *slog.Logger
	// Hold serves an image to other members until release is called; it is set before use.
	Hold func(artifacts.Store) (release func())
	// want asks other members for a document, without waiting; false is not now.
	want  func(join.DocumentKind, manifest.Digest) bool
	slots []*Slots // of all components

	locked chan struct{} // holds one token, taken by whoever adds or removes images
	Added  chan struct{} // of depth 1: an image was added
	Refs   References    // who reads an image by itself

	mu    sync.Mutex // guards all below; not held across I/O
	all   map[manifest.Digest]held
	waits []*watcher // fetches, in the order in which they began
}

// A watcher is told when an image is served here.
type watcher struct {
	image manifest.Digest
	tell  func() // does not block
}

// A held image is served until release is called.
type held struct {
	img      *store.Image
	release  func()
	readOnly bool
}

// New keeps images in dir, their manifests among docs.
func New(dir string, docs verified.Documents, reserve int64, want func(join.DocumentKind, manifest.Digest) bool, log *slog.Logger) *Cache {
	return &Cache{
		dir: dir, docs: docs, reserve: reserve, want: want, log: log,
		locked: make(chan struct{}, 1), Added: make(chan struct{}, 1), all: map[manifest.Digest]held{},
	}
}

// Lock waits for the turn to add or remove images, and returns what gives it back.
func (s *Cache) Lock(ctx context.Context) (done func(), err error) {
	select {
	case s.locked <- struct{}{}:
		return func() { <-s.locked }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Watch calls tell whenever the image with this digest is added, until done is called.
func (s *Cache) Watch(d manifest.Digest, tell func()) (done func()) {
	w := &watcher{d, tell}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waits = append(s.waits, w)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.waits = slices.DeleteFunc(s.waits, func(o *watcher) bool { return o == w })
	}
}

// tell calls those who watch for an image.
func (s *Cache) tell(d manifest.Digest) {
	s.mu.Lock()
	all := slices.Clone(s.waits)
	s.mu.Unlock()
	for _, w := range all {
		if w.image == d {
			w.tell()
		}
	}
}

// At is the image with this digest, or nil if none is served.
func (s *Cache) At(d manifest.Digest) *store.Image {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[d].img
}

// swap puts an image in place of the one with its digest, which is served no longer; a
// zero one only ends that.
func (s *Cache) swap(d manifest.Digest, next held) error {
	s.mu.Lock()
	old := s.all[d]
	delete(s.all, d)
	if next.img != nil {
		s.all[d] = next
	}
	s.mu.Unlock()
	if old.img == nil {
		return nil
	}
	old.release()
	return old.img.Close()
}

// Close ends the serving of all.
func (s *Cache) Close() error {
	s.mu.Lock()
	var all []manifest.Digest
	for d := range s.all {
		all = append(all, d)
	}
	s.mu.Unlock()
	var errs []error
	for _, d := range all {
		errs = append(errs, s.swap(d, held{}))
	}
	return errors.Join(errs...)
}

// Paths are where an image lies, and its journal.
func (s *Cache) Paths(d manifest.Digest) (dir, journal string) {
	return filepath.Join(s.dir, d.String()), filepath.Join(s.dir, d.String()+".journal")
}

// Serve serves an image beside the slots until it is removed, or the node closed.
func (s *Cache) Serve(d manifest.Digest) error {
	img, err := s.Open(d)
	if err != nil {
		return err
	}
	if err := s.swap(d, held{img: img, release: s.Hold(img)}); err != nil {
		return err
	}
	s.tell(d)
	select {
	case s.Added <- struct{}{}:
	default:
	}
	return nil
}

// Open opens an image beside the slots for reading.
func (s *Cache) Open(d manifest.Digest) (*store.Image, error) {
	dir, journal := s.Paths(d)
	data, err := s.docs.Get(join.ManifestDocument, d)
	if err != nil {
		return nil, fmt.Errorf("%w: %s", ErrNone, d.Short())
	}
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s", ErrNone, d.Short())
	}
	m, err := manifest.Decode(data)
	if err != nil {
		return nil, err
	}
	return store.Open(store.Config{Dir: dir, Journal: journal, Manifest: m, ReadOnly: true, Log: s.log})
}

// List lists the images beside the slots, served or not, by digest.
func (s *Cache) List() (images []manifest.Digest, unfinished []string, err error) {
	entries, err := os.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), Unfinished) {
			unfinished = append(unfinished, filepath.Join(s.dir, e.Name()))
		} else if d, err := manifest.ParseDigest(e.Name()); err == nil && e.IsDir() { // else a journal
			images = append(images, d)
		}
	}
	slices.SortStableFunc(images, func(a, b manifest.Digest) int { return strings.Compare(a.String(), b.String()) })
	return images, unfinished, nil
}

// Resume serves what was here before.
func (s *Cache) Resume(ctx context.Context) error {
	done, err := s.Lock(ctx)
	if err != nil {
		return nil // the node ends
	}
	defer done()
	images, unfinished, err := s.List()
	if err != nil { // the node does without them
		s.log.Warn("the folder of images cannot be read", "err", err)
	}
	for _, dir := range unfinished {
		if err := store.Remove(dir); err != nil {
			s.log.Warn("what was left half made, or half removed, is still there", "err", err)
		}
	}
	for _, d := range images {
		if err := s.Serve(d); err != nil {
			s.log.Warn("image not served", "image", d.Short(), "err", err)
		}
	}
	return nil
}

// Remove ends the serving of an image beside the slots, and deletes it. Whoever
// calls it has the lock.
func (s *Cache) Remove(d manifest.Digest) error {
	dir, journal := s.Paths(d)
	if err := errors.Join(s.swap(d, held{}), statedir.Remove(journal)); err != nil {
		return err
	}
	// The tree goes in one step: half of one would be served as the whole after a crash.
	gone := filepath.Join(s.dir, Unfinished+d.String())
	if err := errors.Join(store.Remove(gone), os.Rename(dir, gone), durable.SyncDir(s.dir)); err != nil {
		return err
	}
	return store.Remove(gone)
}

// Unfinished begins the names of folders beside images in which packs are made, and of
// images that are being removed: the next start removes what is left of both.
const Unfinished = "pack-"
