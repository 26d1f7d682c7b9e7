package store

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/internal/fileindex"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Seal makes a complete image ready to run. It creates empty files and symbolic links, removes
// entries that the manifest does not list, and sets the final read-only modes. It then syncs
// everything, reads the image back from the disk, and verifies it. See Config.Index for the files
// that it does not read.
//
// Seal returns ErrIncomplete while chunks are missing. It returns ErrDamaged if verification finds
// corrupt chunks, and marks them as missing. Download them and call Seal again.
//
// If the image is already sealed, Seal checks only names, file types, sizes, link targets and
// modes. It returns nil immediately if they match.
func (i *Image) Seal(ctx context.Context) error {
	if err := i.acquire(); err != nil {
		return err
	}
	defer i.release()
	if i.readOnly {
		return ErrReadOnly
	}
	if i.Sealed() && i.compareShape() == nil {
		return nil
	}
	if chunks, bytes := i.Missing(); chunks > 0 {
		return fmt.Errorf("%w: %d chunks (%d bytes in total) are missing", ErrIncomplete, chunks, bytes)
	}
	i.shaping <- struct{}{}
	defer func() { <-i.shaping }()
	index, err := i.finalize(ctx)
	if err != nil {
		return noSpace(fmt.Errorf("seal image: %w", err))
	}
	if err := i.flushAs(true); err != nil {
		return fmt.Errorf("seal image: %w", err)
	}
	if !i.Sealed() {
		return fmt.Errorf("seal image: %w: a chunk became corrupt: download it again", ErrDamaged)
	}
	i.saveIndex(index)
	return nil
}

// finalize brings the tree into its final state and verifies it. It returns the index of that state.
func (i *Image) finalize(ctx context.Context) (x fileindex.Index, err error) {
	if err := i.complete(); err != nil {
		return x, err
	}
	if err := i.flush(); err != nil {
		return x, err
	}
	if err := i.syncTree(); err != nil {
		return x, err
	}
	x, chunks := i.unverified()
	if err := i.dropCaches(ctx, chunks); err != nil {
		return x, err
	}
	bad, err := i.findDamaged(ctx, chunks, true)
	if err != nil {
		return x, err
	}
	if bad.Count() == 0 {
		return x, i.compareShape()
	}
	i.dropAll(bad)
	i.distrustIndex()
	return x, errors.Join(fmt.Errorf("%w: %d chunks, starting with chunk %d: download them again", ErrDamaged, bad.Count(), bad.All()[0]), i.flush())
}

// syncTree syncs every file and directory.
func (i *Image) syncTree() error {
	if err := i.t.syncAll(); !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	for e := range i.m.Entries {
		if i.m.Entries[e].Kind == manifest.File {
			if err := i.t.syncFile(i.m.Entries[e].Path); err != nil {
				return err
			}
		}
	}
	return i.syncNames()
}

// dropCaches evicts the large files of the given chunks from the page cache, where possible, so that
// they are next read from the disk. readChunk does the same for files within one chunk.
func (i *Image) dropCaches(ctx context.Context, chunks []int) error {
	t, done := i.t.withDirCache()
	defer done()
	last := -1
	for _, n := range chunks {
		for _, x := range i.layout.Extents(n) {
			if x.Entry == last || i.inOneChunk(x.Entry) {
				continue
			}
			last = x.Entry
			if fd, err := t.openToRead(i.m.Entries[last].Path); err == nil {
				dropPageCache(fd)
				unix.Close(fd) // read-only, so a close error loses nothing
			}
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

func (i *Image) dropAll(bad manifest.Bitmap) {
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, n := range bad.All() {
		i.heldChunks.drop(n)
	}
	i.unsaved = true
	i.log.Warn("image damaged on disk", "path", i.t.dir, "chunks", bad.Count())
}

// Verify reads the whole tree at dir and compares it with m. It checks the set of entries, their
// types, link targets, modes and contents. Write permissions and the owner's read permission are
// ignored. Verify changes nothing. If the tree differs, the error wraps ErrDamaged and describes
// the first difference.
func Verify(ctx context.Context, dir string, m *manifest.Manifest) error {
	if err := m.Check(); err != nil {
		return fmt.Errorf("verify %s: %w", dir, err)
	}
	t, err := openTree(dir, false, nil)
	if err != nil {
		return fmt.Errorf("verify: %w", err)
	}
	b := newContents(m, t)
	if err := errors.Join(b.verify(ctx), t.close()); err != nil {
		return fmt.Errorf("verify %s: %w", dir, err)
	}
	return nil
}

func (b *contents) verify(ctx context.Context) error {
	if err := b.compareShape(); err != nil {
		return err
	}
	all := make([]int, len(b.m.Chunks))
	for n := range all {
		all[n] = n
	}
	bad, err := b.findDamaged(ctx, all, false)
	if err != nil || bad.Count() == 0 {
		return err
	}
	first := bad.All()[0]
	at := b.layout.Extents(first)[0]
	return fmt.Errorf("%w: %d chunks, the first in %q at byte %d", ErrDamaged, bad.Count(), b.m.Entries[at.Entry].Path, at.Offset)
}
