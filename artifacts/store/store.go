// Package store keeps images on disk and tracks which of their chunks are held, that is, present
// and verified.
//
// An Image is a copy of one manifest's file tree in a directory, usually an inactive slot. Chunks
// are verified, written to their final position in the tree, and served from there. Nothing is
// unpacked later or stored twice. A journal file outside the directory records which chunks are
// held:
//
//	img, err := store.Open(store.Config{Dir: slot, Journal: slot + ".journal", Manifest: m})
//	…
//	err = img.WriteChunk(n, data)     // rejects corrupt data
//	data, err = img.ReadChunk(n, buf) // never returns corrupt data
//	…
//	err = img.Seal(ctx)               // complete, read-only, synced and verified
//
// The package guarantees that:
//   - A chunk counts as held only after its digest was verified.
//   - After Flush, a held chunk survives a power failure. The journal lists only synced data.
//   - After a process crash, chunks that were written but not journaled are recovered by hashing
//     the files.
//   - With Config.Index, a new image keeps the files that it shares with the previous one, unless they were
//     modified since they were verified.
//   - No symbolic link below the directory is followed, so a program that tampers with the tree
//     cannot make the store access files outside it.
//
// The robot's node owns each Image and ensures that there is only one per directory.
package store

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

var (
	// ErrNotHeld is returned by ReadChunk for a missing chunk. Download the chunk first.
	ErrNotHeld = errors.New("store: chunk not stored")
	// ErrDamaged means that data on disk does not match the manifest. The affected chunks are
	// marked as missing and must be downloaded again.
	ErrDamaged = errors.New("store: damaged on disk")
	// ErrIncomplete is returned by Seal while chunks are missing. Download them first.
	ErrIncomplete = errors.New("store: image is incomplete")
	// ErrFull means that the disk or the user's quota is full. Free some disk space and repeat the
	// call. No held chunk is lost.
	ErrFull = errors.New("store: no space left")
	// ErrReadOnly is returned by calls that would modify an image opened with Config.ReadOnly.
	ErrReadOnly = errors.New("store: image is open read-only")
	// ErrNoChunk is returned by WriteChunk for a chunk index that is out of range. It usually means
	// that the caller confused two manifests.
	ErrNoChunk = errors.New("store: no such chunk in the manifest")
	// ErrClosed is returned by calls after Close. Open the image again.
	ErrClosed = errors.New("store: image is closed")
)

// A DigestError reports a chunk whose data does not match the manifest. The chunk was not written.
// Download it from another source.
type DigestError struct {
	Chunk     int // index in Manifest.Chunks
	Want, Got manifest.Digest
}

func (e *DigestError) Error() string {
	return fmt.Sprintf("store: chunk %d: checksum is %s, expected %s: download it from another source",
		e.Chunk, e.Got.Short(), e.Want.Short())
}

// Unwrap returns manifest.ErrDigest, so that callers can detect the error without importing this
// package.
func (e *DigestError) Unwrap() error { return manifest.ErrDigest }

// Config specifies an image and its location.
type Config struct {
	// Dir is the root of the image's tree. It is created if it is missing, and emptied if the
	// journal does not belong to Manifest. It must not be a symbolic link unless ReadOnly is set,
	// because the target of a link is never emptied.
	Dir string
	// Journal is the file that records which chunks are held. It must be outside Dir, in an
	// existing directory on persistent storage. It is optional if ReadOnly is set.
	Journal string
	// Index, if set, is a file outside Dir in which Seal records the state of each file. The next image in
	// Dir then keeps the unchanged files, and does not write them. It reads them only after a
	// reboot, or if that was last done a week ago.
	Index string
	// Manifest describes the image. It must pass Check and must not be modified.
	Manifest *manifest.Manifest
	// Log receives messages about recoverable problems, such as corrupt chunks or a corrupt
	// journal. Nil discards them.
	Log *slog.Logger
	// ReadOnly prevents all writes. Use it for a sealed slot that is running, or for an image that
	// an operator only serves. Every chunk counts as held until a read shows otherwise. If Journal
	// is set and the image is not sealed, chunks are missing if the journal does not list them or
	// their files are absent.
	ReadOnly bool
}

func (c *Config) validate() error {
	if c.Manifest == nil || c.Dir == "" {
		return errors.New("open image: Dir and Manifest must be set")
	}
	if err := c.Manifest.Check(); err != nil {
		return fmt.Errorf("open image %s: %w", c.Dir, err)
	}
	if c.ReadOnly {
		return nil
	}
	if c.Journal == "" {
		return fmt.Errorf("open image %s: Journal must be set unless ReadOnly is true", c.Dir)
	}
	dir, err := filepath.Abs(c.Dir)
	if err != nil {
		return fmt.Errorf("open image %s: %w", c.Dir, err)
	}
	journal, err := filepath.Abs(c.Journal)
	if err != nil {
		return fmt.Errorf("open image %s: %w", c.Dir, err)
	}
	if journal == dir || strings.HasPrefix(journal, strings.TrimSuffix(dir, "/")+"/") {
		return fmt.Errorf("open image %s: journal %s is inside the image directory, where the program can modify it: move it elsewhere", c.Dir, c.Journal)
	}
	return nil
}

// An Image is one image on disk. It is safe for concurrent use, so chunks may be read while others
// are written. The caller must close it.
type Image struct {
	contents
	manifest  *manifest.Manifest // differs from contents.m if the image is in a pool
	pooled    bool
	digest    manifest.Digest
	journal   string
	index     string
	readOnly  bool
	log       *slog.Logger
	faultHook faultHook

	inherited atomic.Pointer[inheritance]  // nil once the image is sealed or damaged
	verified  atomic.Pointer[verification] // nil before the first call of Altered

	// flushing and shaping are semaphores of capacity 1. flushing serializes syncs and journal
	// writes. shaping serializes creating and removing entries of the tree.
	flushing, shaping chan struct{}

	users sync.WaitGroup // calls that are using the directory

	progress                   // its mutex also guards the fields below
	unsaved   bool             // the journal differs from heldChunks or sealed
	journaled manifest.Bitmap  // chunks that the journal on disk lists, or may list
	reshaped  bool             // entries were created since the last sync
	dirty     map[int]struct{} // file entries with unsynced data
	pending   map[int]struct{} // chunks with unsynced data
	unflushed int64            // bytes in pending
	flushed   time.Time        // start of the last flush
	closed    bool             // new calls are rejected
}

// acquire registers a use of the directory, so that Close waits for it. Each successful call must
// be paired with release.
func (i *Image) acquire() error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.closed {
		return ErrClosed
	}
	i.users.Add(1)
	return nil
}

func (i *Image) release() { i.users.Done() }

// Close flushes the image, waits for calls in progress, and closes the directory. Later calls
// return ErrClosed. A second Close does nothing.
func (i *Image) Close() error {
	err := i.Flush()
	if errors.Is(err, ErrClosed) {
		return nil
	}
	i.mu.Lock()
	if i.closed {
		i.mu.Unlock()
		return err
	}
	i.closed = true
	i.mu.Unlock()
	i.users.Wait()
	return errors.Join(err, i.t.close())
}

// Remove removes dir and its contents, including read-only directories. It does not follow symbolic
// links, and leaves the mount points inside dir with their parents. It returns nil if dir does not exist.
func Remove(dir string) error {
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	t, err := openTree(dir, true, nil)
	if err != nil {
		return fmt.Errorf("remove image: %w", err)
	}
	if err := errors.Join(t.wipe(), t.close()); err != nil {
		return fmt.Errorf("remove image %s: %w", dir, err)
	}
	if err := os.Remove(dir); err != nil && !t.hasMountBelow(".") {
		return fmt.Errorf("remove image: %w", err)
	}
	return nil
}
