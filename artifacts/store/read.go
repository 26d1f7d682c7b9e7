package store

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/sums"
)

// ReadRun is like ReadChunk for the chunks first to end-1. It returns their concatenated content,
// or an error if any of them fails. Chunks with a wrong digest are marked as missing. If a file
// cannot be read, ReadRun returns ErrDamaged without marking any chunk. Use ReadChunk to find the
// affected one.
func (i *Image) ReadRun(first, end int, buf []byte) ([]byte, error) {
	if err := i.acquire(); err != nil {
		return nil, err
	}
	defer i.release()
	size := 0
	for n := first; n < end; n++ {
		if !i.HasChunk(n) {
			return nil, fmt.Errorf("%w: chunk %d", ErrNotHeld, n)
		}
		size += int(i.m.Chunks[n].Bytes)
	}
	if size == 0 {
		return buf[:0], nil
	}
	if cap(buf) < size {
		buf = make([]byte, size)
	}
	buf = buf[:size]
	t, done := i.t.withDirCache()
	defer done()
	if err := i.read(t, i.extents(first, end), buf, false); err != nil {
		if transient(err) {
			return nil, fmt.Errorf("read chunks %d to %d: %w", first, end-1, err)
		}
		return nil, fmt.Errorf("%w: chunks %d to %d: %w", ErrDamaged, first, end-1, err)
	}
	if err := i.compare(first, split(i.m, first, buf)); err != nil {
		return nil, err
	}
	return buf, nil
}

// read fills buf with the concatenated contents of the given extents. If fromDisk is set, small
// files are read from the disk instead of the page cache.
func (b *contents) read(t *tree, places []manifest.Extent, buf []byte, fromDisk bool) error {
	for len(places) > 0 {
		if fromDisk && b.inOneChunk(places[0].Entry) {
			n, bytes, err := b.readAhead(t, places, buf)
			if err != nil {
				return err
			}
			places, buf = places[n:], buf[bytes:]
			continue
		}
		x := places[0]
		if err := t.readAt(b.m.Entries[x.Entry].Path, buf[:x.Bytes], x.Offset); err != nil {
			return err
		}
		places, buf = places[1:], buf[x.Bytes:]
	}
	return nil
}

// maxOpenFiles limits the files that one reader keeps open.
const maxOpenFiles = 32

// readAhead reads the leading extents of the given list into buf, as long as they belong to small
// files. A small file is one that lies within a single chunk. readAhead reads at most maxOpenFiles
// files. It evicts them from the page cache, and starts the disk reads for all of them before it
// waits for the first. It returns the number of files read and their total size.
func (b *contents) readAhead(t *tree, places []manifest.Extent, buf []byte) (count int, bytes int64, err error) {
	var opened [maxOpenFiles]int
	defer func() {
		for _, fd := range opened[:count] {
			unix.Close(fd) // read-only, so a close error loses nothing
		}
	}()
	for count < min(len(places), maxOpenFiles) && b.inOneChunk(places[count].Entry) {
		fd, err := t.openToRead(b.m.Entries[places[count].Entry].Path)
		if err != nil {
			return count, 0, err
		}
		opened[count] = fd
		count++
		dropPageCache(fd)
		readAhead(fd)
	}
	for k, x := range places[:count] {
		if err := t.readFrom(opened[k], b.m.Entries[x.Entry].Path, buf[bytes:bytes+x.Bytes], x.Offset); err != nil {
			return count, 0, err
		}
		bytes += x.Bytes
	}
	return count, bytes, nil
}

// compare verifies each part against the digest of its chunk, and marks the corrupt chunks as
// missing. parts[k] is the content of chunk first+k.
func (i *Image) compare(first int, parts [][]byte) (err error) {
	for k, sum := range sums.Of(parts) {
		n, got := first+k, manifest.Digest(sum)
		if i.differs(n, got) {
			err = fmt.Errorf("%w: chunk %d hashes to %s, expected %s", ErrDamaged, n, got.Short(), i.m.Chunks[n].Digest.Short())
			i.dropChunk(n, err)
		}
	}
	return err
}
