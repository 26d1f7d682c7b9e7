package store

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// FlushBytes is how much WriteChunk writes before it flushes automatically. It limits what a
	// power failure can lose to about a second of data on a good link.
	FlushBytes = 8 << 20
	// FlushApart is the minimum time between automatic flushes on a fast link, unless FlushMost
	// bytes are pending. Each flush costs three syncs, however little data it covers.
	FlushApart = 250 * time.Millisecond
	FlushMost  = 4 * FlushBytes
	// FlushAfter is the time since the last flush after which WriteChunk flushes any pending data.
	// It limits what a power failure can lose on a slow link.
	FlushAfter = time.Second

	// maxFileSyncs limits how many files are synced individually. Each fsync commits the file
	// system's journal, so for more files it is cheaper to sync the whole file system once.
	maxFileSyncs = 16
)

// Flush makes all previous writes durable. It syncs the data first, and then writes the journal
// that lists it.
//
// If syncing the data fails, the chunks written since the last flush are marked as missing, because
// the kernel may have discarded them. If only writing the journal fails, all chunks stay held.
// Flush returns an error in both cases.
func (i *Image) Flush() error {
	if err := i.acquire(); err != nil {
		return err
	}
	defer i.release()
	if i.readOnly {
		return nil
	}
	return i.flush()
}

// flushDue reports whether WriteChunk should flush before it writes.
func (i *Image) flushDue() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	switch age := time.Since(i.flushed); {
	case i.unflushed >= FlushMost:
		return true
	case i.unflushed >= FlushBytes:
		return age >= FlushApart
	default:
		return i.unflushed > 0 && age >= FlushAfter
	}
}

// A batch holds the changes that one flush covers.
type batch struct {
	record   record
	dirty    map[int]struct{}
	pending  map[int]struct{}
	reshaped bool
}

func (i *Image) flush() error { return i.flushAs(false) }

// flushAs flushes the image. If seal is true and the image is complete, flushAs also records in the
// journal that the image is sealed. The image counts as sealed only after the journal is written.
func (i *Image) flushAs(seal bool) error {
	i.flushing <- struct{}{}
	defer func() { <-i.flushing }()
	b, work := i.takeBatch(seal)
	if !work {
		return nil
	}
	if err := i.syncBatch(&b); err != nil {
		i.revert(b)
		return noSpace(fmt.Errorf("flush image: %d chunks are treated as unwritten: %w", len(b.pending), err))
	}
	err := i.saveJournal(b.record)
	i.mu.Lock()
	defer i.mu.Unlock()
	if err != nil {
		i.unsaved = true
		i.journaled = i.journaled.Union(b.record.held)
		return noSpace(fmt.Errorf("flush image: %w", err))
	}
	i.journaled = b.record.held
	if b.record.sealed {
		i.sealed = i.heldChunks.chunks == 0
		i.unsaved = i.unsaved || !i.sealed
	}
	return nil
}

// takeBatch removes and returns the unflushed changes, and reports whether there are any. Later
// writes belong to the next flush.
func (i *Image) takeBatch(seal bool) (batch, bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.flushed = time.Now()
	seal = seal && i.heldChunks.chunks == 0
	if !seal && !i.unsaved && !i.reshaped && len(i.dirty) == 0 {
		return batch{}, false
	}
	b := batch{
		record:   record{image: i.digest, held: i.heldChunks.held.Clone(), sealed: i.sealed || seal},
		dirty:    i.dirty,
		pending:  i.pending,
		reshaped: i.reshaped,
	}
	i.dirty, i.pending = map[int]struct{}{}, map[int]struct{}{}
	i.unflushed, i.unsaved, i.reshaped = 0, false, false
	return b, true
}

// drop removes the chunks first to end-1 from the journal record.
func (b *batch) drop(first, end int) {
	for n := first; n < end; n++ {
		b.record.held = b.record.held.Without(n)
		b.record.sealed = false
	}
}

// revert marks the chunks of b as missing after a failed sync.
func (i *Image) revert(b batch) {
	i.mu.Lock()
	defer i.mu.Unlock()
	for n := range b.pending {
		i.heldChunks.drop(n)
	}
	i.unsaved = true
	i.reshaped = i.reshaped || b.reshaped
	i.sealed = false
	// Chunks written in the meantime may lie in the same files.
	maps.Copy(i.dirty, b.dirty)
}

// syncBatch makes the data of b durable. If necessary, it also syncs the directory entries. If a
// file was removed or replaced in the meantime, syncBatch marks only the chunks in that file as
// missing.
func (i *Image) syncBatch(b *batch) error {
	if b.reshaped || len(b.dirty) > maxFileSyncs {
		if err := i.t.syncAll(); !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}
	made := map[string]bool{} // directories in which a write may have created a file
	for e := range b.dirty {
		if i.inOneChunk(e) {
			made[path.Dir(i.m.Entries[e].Path)] = true
		}
		err := i.t.syncFile(i.m.Entries[e].Path)
		switch {
		case err == nil:
		case isConflict(err):
			i.log.Warn("a file in the slot was modified; discarding its chunks", "path", i.m.Entries[e].Path, "err", err)
			i.dropEntry(e)
			b.drop(i.chunksOf(e))
		default:
			return err
		}
	}
	if b.reshaped {
		return i.syncNames()
	}
	for dir := range made {
		if err := i.t.syncDir(dir); err != nil && !isConflict(err) { // if it is gone, its chunks were dropped above
			return err
		}
	}
	return nil
}

// syncNames syncs every directory of the tree.
func (i *Image) syncNames() error {
	for e := range i.m.Entries {
		if i.m.Entries[e].Kind == manifest.Dir {
			if err := i.t.syncDir(i.m.Entries[e].Path); err != nil {
				return err
			}
		}
	}
	return i.t.syncDir(".")
}
