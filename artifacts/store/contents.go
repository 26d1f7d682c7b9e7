package store

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// contents maps a manifest onto a directory tree.
type contents struct {
	m      *manifest.Manifest
	layout *manifest.Layout
	starts []int64 // indexed like m.Entries: the entry's offset in the image's byte stream
	t      *tree
}

func newContents(m *manifest.Manifest, t *tree) contents {
	b := contents{m: m, layout: manifest.NewLayout(m), starts: make([]int64, len(m.Entries)), t: t}
	var at int64
	for e := range m.Entries {
		b.starts[e] = at
		at += int64(m.Entries[e].Bytes)
	}
	return b
}

// find returns the index of the entry with this path, or -1.
func (b *contents) find(path string) int {
	e, ok := b.search(path)
	if !ok {
		return -1
	}
	return e
}

// search returns the index of the entry with this path, or the index at which it would be.
func (b *contents) search(path string) (e int, found bool) {
	return slices.BinarySearchFunc(b.m.Entries, path, func(x manifest.Entry, p string) int { return strings.Compare(x.Path, p) })
}

// chunksOf returns the range of chunks, first to end-1, that overlap entry e.
func (b *contents) chunksOf(e int) (first, end int) {
	if b.m.Entries[e].Bytes == 0 {
		return 0, 0
	}
	from, to := b.starts[e], b.starts[e]+int64(b.m.Entries[e].Bytes)
	end = sort.Search(len(b.m.Chunks), func(n int) bool { return b.layout.Offset(n) >= to })
	first = sort.Search(end, func(n int) bool { return b.layout.Offset(n)+int64(b.m.Chunks[n].Bytes) > from })
	return first, end
}

// inOneChunk reports whether the file entry e lies within one chunk. Such a file is always written
// as a whole.
func (b *contents) inOneChunk(e int) bool {
	first, end := b.chunksOf(e)
	return end-first == 1
}

// load reads and verifies chunk n. It uses buf if buf is large enough. The error wraps ErrDamaged
// unless it is transient.
func (b *contents) load(n int, buf []byte) ([]byte, error) {
	t, done := b.t.withDirCache()
	defer done()
	size := int(b.m.Chunks[n].Bytes)
	if cap(buf) < size {
		buf = make([]byte, size)
	}
	buf = buf[:size]
	if err := b.readChunk(t, n, buf, false); err != nil {
		return nil, err
	}
	if got := manifest.Sum(buf); b.differs(n, got) {
		return nil, fmt.Errorf("%w: chunk %d hashes to %s, expected %s", ErrDamaged, n, got.Short(), b.m.Chunks[n].Digest.Short())
	}
	return buf, nil
}

// readChunk reads the bytes at the position of chunk n into buf, without verifying them. Errors are
// as for load. If fromDisk is set, small files are read from the disk instead of the page cache.
func (b *contents) readChunk(t *tree, n int, buf []byte, fromDisk bool) error {
	switch err := b.read(t, b.layout.Extents(n), buf, fromDisk); {
	case err == nil:
		return nil
	case transient(err):
		return fmt.Errorf("read chunk %d: %w", n, err)
	default:
		return fmt.Errorf("%w: chunk %d: %w", ErrDamaged, n, err)
	}
}

// differs reports whether got differs from the digest of chunk n.
func (b *contents) differs(n int, got manifest.Digest) bool {
	return got != b.m.Chunks[n].Digest
}

// transient reports whether err is caused by a shortage of process or system resources rather than
// by the file. A later retry may succeed.
func transient(err error) bool {
	return errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) || errors.Is(err, unix.ENOMEM) || errors.Is(err, unix.EAGAIN)
}

// noSpace wraps err with ErrFull if it is caused by a full disk or quota.
func noSpace(err error) error {
	if (errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)) && !errors.Is(err, ErrFull) {
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return err
}

// unwritten reports whether part of chunk n was certainly never written, because a file is missing
// or the part lies in a hole of a sparse file.
func (b *contents) unwritten(t *tree, n int) bool {
	for _, x := range b.layout.Extents(n) {
		fd, err := t.openToRead(b.m.Entries[x.Entry].Path)
		if errors.Is(err, unix.ENOENT) {
			return true
		}
		if err != nil {
			return false // load reports the error
		}
		hole := isHole(fd, x.Offset, x.Bytes)
		unix.Close(fd) // read-only, so a close error loses nothing
		if hole {
			return true
		}
	}
	return false
}
