package store

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/sums"
)

// ReadRun is ReadChunk for the chunks first to end-1, all of them or none: the result is
// their bytes one after the other. With ErrDamaged at least one of them is dropped if
// their hashes say which; if a file cannot be read, ReadChunk finds out which.
func (i *Image) ReadRun(first, end int, buf []byte) ([]byte, error) {
	if err := i.enter(); err != nil {
		return nil, err
	}
	defer i.leave()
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
	t, done := i.t.pass()
	defer done()
	if err := i.read(t, i.places(first, end), buf, false); err != nil {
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

// read fills buf with the bytes at these places, one after the other. fromDisk is as in
// readChunk.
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

// maxOpenFiles bounds the files that one reader has open at a time.
const maxOpenFiles = 32

// readAhead reads the small files with which places begin, as many as may be open: what the
// kernel has of them in memory is dropped, and the disk is asked for all of them before the
// first is waited for. It returns how many they were, and their length together.
func (b *contents) readAhead(t *tree, places []manifest.Extent, buf []byte) (count int, bytes int64, err error) {
	var opened [maxOpenFiles]int
	defer func() {
		for _, fd := range opened[:count] {
			unix.Close(fd) // open for reading only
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

// compare drops those of the chunks from first on of which parts are not the bytes.
func (i *Image) compare(first int, parts [][]byte) (err error) {
	for k, sum := range sums.Of(parts) {
		n, got := first+k, manifest.Digest(sum)
		if i.differs(n, got) {
			err = fmt.Errorf("%w: chunk %d hashes to %s, the manifest says %s", ErrDamaged, n, got.Short(), i.m.Chunks[n].Digest.Short())
			i.dropChunk(n, err)
		}
	}
	return err
}
