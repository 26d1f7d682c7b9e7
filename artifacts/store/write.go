package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/sums"
)

// WriteChunk verifies data as chunk n and writes it to its position in the tree. It does not retain
// data. If verification fails, it writes nothing and returns a *DigestError. A chunk that is
// already held is not written again. ErrFull means that the disk is full.
//
// If an automatic flush is due, it runs first. If that flush fails, WriteChunk returns its error
// without writing the chunk.
func (i *Image) WriteChunk(n int, data []byte) error {
	_, err := i.write(n, [][]byte{data}, data)
	return err
}

// WriteRun is like WriteChunk for consecutive chunks, and is cheaper than separate calls. data is
// the concatenated content of the chunks, starting with chunk number first. WriteRun returns how
// many chunks at the start of the run are held afterwards. A *DigestError refers to the next chunk
// after these. After a disk error, even the chunks at the start may be missing.
func (i *Image) WriteRun(first int, data []byte) (held int, err error) {
	return i.write(first, split(i.m, first, data), data)
}

// split splits data, the concatenated content of the chunks starting at first, into one part per
// chunk. The last part holds all remaining bytes, even if it is empty or does not have the size of
// its chunk.
func split(m *manifest.Manifest, first int, data []byte) (parts [][]byte) {
	for n := first; n >= 0 && n < len(m.Chunks) && len(data) > int(m.Chunks[n].Bytes); n++ {
		parts, data = append(parts, data[:m.Chunks[n].Bytes]), data[m.Chunks[n].Bytes:]
	}
	return append(parts, data)
}

// write writes parts[k] as chunk first+k. data is the concatenation of all parts.
func (i *Image) write(first int, parts [][]byte, data []byte) (held int, err error) {
	if err := i.acquire(); err != nil {
		return 0, err
	}
	defer i.release()
	switch {
	case i.readOnly:
		return 0, ErrReadOnly
	case first < 0 || first+len(parts) > len(i.m.Chunks):
		return 0, fmt.Errorf("%w: got chunks %d to %d, but the chunk count is %d and indexes start at 0", ErrNoChunk, first, first+len(parts)-1, len(i.m.Chunks))
	}
	right, wrong := i.verify(first, parts)
	if right > 0 && (i.flushDue() || i.journalIsStale(first, first+right)) {
		if err := i.flush(); err != nil {
			return 0, err
		}
	}
	for k := 0; k < right; {
		end, bytes := k, 0
		for ; end < right && !i.HasChunk(first+end); end++ {
			bytes += len(parts[end])
		}
		if end == k { // already held
			k, data = k+1, data[len(parts[k]):]
			continue
		}
		if err := i.writeChunks(first+k, first+end, data[:bytes]); err != nil {
			return k, err
		}
		k, data = end, data[bytes:]
	}
	return right, wrong
}

// journalIsStale reports whether any of the chunks first to end-1 is listed in the journal although
// it is no longer held. The journal must be updated before such a chunk is rewritten. Otherwise a
// power failure could leave a partly written chunk that the journal lists as held.
func (i *Image) journalIsStale(first, end int) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	for n := first; n < end; n++ {
		if i.journaled.Has(n) && !i.heldChunks.has(n) {
			return true
		}
	}
	return false
}

// verify checks that parts[k] matches chunk first+k. It returns the number of leading parts that
// match, and an error for the first mismatch.
func (i *Image) verify(first int, parts [][]byte) (right int, err error) {
	for k, got := range sums.Of(parts) {
		want := i.m.Chunks[first+k]
		if got != want.Digest || len(parts[k]) != int(want.Bytes) {
			return k, &DigestError{Chunk: first + k, Want: want.Digest, Got: got}
		}
	}
	return len(parts), nil
}

// writeChunks writes data as the chunks first to end-1.
func (i *Image) writeChunks(first, end int, data []byte) error {
	t, done := i.t.withDirCache()
	defer done()
	for _, x := range i.extents(first, end) {
		if err := i.writeExtent(t, x, data[:x.Bytes]); err != nil {
			return noSpace(fmt.Errorf("write chunks %d to %d: %w", first, end-1, err))
		}
		data = data[x.Bytes:]
	}
	for n := first; n < end; n++ {
		i.markWritten(n)
	}
	return nil
}

// extents returns the file ranges that the chunks first to end-1 cover, in order. Adjacent ranges
// in the same file are merged.
func (i *Image) extents(first, end int) (out []manifest.Extent) {
	for n := first; n < end; n++ {
		for _, x := range i.layout.Extents(n) {
			if k := len(out) - 1; k >= 0 && out[k].Entry == x.Entry {
				out[k].Bytes += x.Bytes
				continue
			}
			out = append(out, x)
		}
	}
	return out
}

// writeExtent writes data to the file range x. If the file was tampered with, or an earlier Seal
// made it read-only, writeExtent repairs the entry and retries once.
func (i *Image) writeExtent(t *tree, x manifest.Extent, data []byte) error {
	entry := &i.m.Entries[x.Entry]
	if i.inherits(x.Entry) { // an unchanged file may share a chunk with a changed one
		if has := make([]byte, len(data)); t.readAt(entry.Path, has, x.Offset) == nil && bytes.Equal(has, data) {
			return nil
		}
		if err := t.chmod(entry.Path, ownerFile); err != nil && !isConflict(err) {
			return err
		}
	}
	var err error
	if i.inOneChunk(x.Entry) {
		err = t.put(entry.Path, sealedMode(entry), data)
	} else {
		err = t.writeAt(entry.Path, int64(entry.Bytes), data, x.Offset)
	}
	if err == nil || !isConflict(err) {
		return err
	}
	i.log.Warn("a file in the slot was modified; recreating it", "path", entry.Path, "err", err)
	if err := i.repairEntry(x.Entry); err != nil {
		return err
	}
	return i.t.writeAt(entry.Path, int64(entry.Bytes), data, x.Offset)
}

// isConflict reports whether err means that the tree differs from what prepare created.
func isConflict(err error) bool {
	causes := []error{errKind, errShort, unix.ENOENT, unix.ENOTDIR, unix.ELOOP, unix.EISDIR, unix.EACCES, unix.EPERM, unix.ENXIO}
	return slices.ContainsFunc(causes, func(e error) bool { return errors.Is(err, e) })
}

// markWritten marks chunk n as held but not yet synced.
func (i *Image) markWritten(n int) {
	extents := i.layout.Extents(n)
	i.mu.Lock()
	defer i.mu.Unlock()
	i.heldChunks.add(n)
	i.unsaved = true
	for _, x := range extents {
		i.dirty[x.Entry] = struct{}{}
	}
	if _, ok := i.pending[n]; !ok {
		i.pending[n] = struct{}{}
		i.unflushed += int64(i.m.Chunks[n].Bytes)
	}
}
