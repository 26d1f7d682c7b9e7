package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/filetime"
	"github.com/starling-swarm/starling/artifacts/internal/fileindex"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// clockTick exceeds a tick of the kernel's clock, within which a second change of a file leaves its
// stamp as it is.
const clockTick = 50 * time.Millisecond

// hasSettled reports whether any further change gives a file another stamp.
func (s status) hasSettled() bool { return time.Since(s.changed).Abs() > clockTick }

// A verification holds the stamps with which an image's files had the right content. It is immutable.
type verification struct {
	stamps []fileindex.Stamp // by entry; zero if unknown
	hashed time.Time         // when all files were last read; zero if that was in another boot
}

// Altered returns the paths of a finished image's entries that no longer match the manifest in type,
// size, mode, link target or content, and marks their corrupt chunks as missing.
//
// It skips the content of a file only if Seal (see Config.Index) or an earlier call has verified it, and
// its inode, size and times are unchanged. It reads all files after a reboot, after a week, and on a file
// system whose times miss writes. If no changed file explains a missing chunk, Altered names the most
// recently modified file of that chunk.
func (i *Image) Altered(ctx context.Context) ([]string, error) {
	if err := i.acquire(); err != nil {
		return nil, err
	}
	defer i.release()
	t, done := i.t.withDirCache()
	defer done()
	if err := t.scanMounts(); err != nil {
		return nil, err
	}
	c, err := newAlterationCheck(i, t)
	if err != nil {
		return nil, err
	}
	var doubtful []doubt
	for e := range i.m.Entries { // all stamps before any read, because files share chunks
		d, err := c.inspect(e)
		if err = errors.Join(err, ctx.Err()); err != nil {
			return nil, err
		}
		if d != nil {
			doubtful = append(doubtful, *d)
		}
	}
	for _, d := range doubtful {
		if err := c.resolve(ctx, d); err != nil {
			return nil, err
		}
	}
	i.verified.Store(&c.next)
	for n := range i.m.Chunks {
		if !i.HasChunk(n) {
			c.blame(i.layout.Extents(n))
		}
	}
	return lists.Map(c.altered.All(), func(e int) string { return i.m.Entries[e].Path }), nil
}

// An alterationCheck is the state of one call of Altered.
type alterationCheck struct {
	img *Image
	t   *tree

	journaled time.Time         // when the image was sealed, or damage was last recorded
	indexed   []fileindex.Stamp // by entry; zero without an index
	indexedAt time.Time         // when the index was written
	readAll   bool
	next      verification

	modified []time.Time     // by entry
	read     manifest.Bitmap // chunks
	altered  manifest.Bitmap // entries
	buf      []byte
}

func newAlterationCheck(i *Image, t *tree) (*alterationCheck, error) {
	entries := len(i.m.Entries)
	c := &alterationCheck{
		img: i, t: t, indexed: make([]fileindex.Stamp, entries), next: verification{stamps: make([]fileindex.Stamp, entries)},
		modified: make([]time.Time, entries), buf: make([]byte, manifest.MaxChunkBytes),
	}
	if i.journal != "" {
		info, err := os.Stat(i.journal)
		if err != nil {
			return nil, fmt.Errorf("read the modification time of the image's journal: %w", err)
		}
		c.journaled = filetime.Modified(info)
	}
	if last := i.verified.Load(); last != nil {
		c.next = verification{slices.Clone(last.stamps), last.hashed}
	}
	c.loadIndex()
	if time.Since(c.next.hashed).Abs() >= fileindex.MaxAge {
		c.readAll, c.next.hashed = true, time.Now()
	}
	c.readAll = c.readAll || !i.stampsShowWrites()
	return c, nil
}

// loadIndex adds what Seal has verified, if there is an index of this image.
func (c *alterationCheck) loadIndex() {
	info, err := os.Stat(c.img.index)
	x, m := fileindex.Load(c.img.index), c.img.m
	if err != nil || x == nil || !slices.Equal(x.Manifest.Entries, m.Entries) || !slices.Equal(x.Manifest.Chunks, m.Chunks) {
		return
	}
	c.indexed, c.indexedAt = x.Stamps, filetime.Modified(info)
	sameBoot := x.Boot != "" && x.Boot == fileindex.BootID()
	if hashed := time.Unix(x.Hashed, 0); sameBoot && hashed.After(c.next.hashed) {
		c.next.hashed = hashed
	}
}

// A doubt is a file that must be read.
type doubt struct {
	entry   int
	changed bool            // there is a sign of a change
	stamp   fileindex.Stamp // zero if a further write could leave the stamp as it is
}

// inspect compares entry e with the manifest without reading it. It returns nil if that is sufficient.
func (c *alterationCheck) inspect(e int) (*doubt, error) {
	entry := &c.img.m.Entries[e]
	s, err := c.t.stat(entry.Path) // after an error, the stamp is zero and the file is read
	differs := c.img.compareEntry(c.t, entry, s, err)
	if errors.Is(differs, ErrDamaged) {
		c.altered = c.altered.With(e)
	} else if differs != nil {
		return nil, differs
	}
	if entry.Bytes == 0 {
		return nil, nil
	}
	c.modified[e] = s.modified
	verified, changed := c.compareStamp(e, s)
	if verified && differs == nil && !c.readAll {
		c.next.stamps[e] = s.stamp
		return nil, nil
	}
	if changed && s.stamp != 0 && c.next.stamps[e] == 0 { // damage removes the index, and later calls must name this file too
		c.next.stamps[e] = c.indexed[e]
	}
	d := &doubt{entry: e, changed: changed}
	if verified || s.hasSettled() && c.t.hasNoWriter(entry.Path) {
		d.stamp = s.stamp
	}
	return d, nil
}

// resolve reads a doubtful file.
func (c *alterationCheck) resolve(ctx context.Context, d doubt) error {
	whole, err := c.readEntry(ctx, d.entry)
	switch {
	case err != nil:
		return err
	case !whole && d.changed:
		c.altered = c.altered.With(d.entry)
	case d.stamp != 0:
		c.next.stamps[d.entry] = d.stamp
	}
	return nil
}

// compareStamp reports whether entry e was verified in the state s, and whether there is a sign of a change.
func (c *alterationCheck) compareStamp(e int, s status) (verified, changed bool) {
	indexed, remembered := c.indexed[e], c.next.stamps[e]
	switch {
	case s.stamp == 0, indexed == 0 && remembered == 0:
		return false, s.modified.After(c.journaled)
	case s.stamp == remembered:
		return true, false
	case s.stamp == indexed: // a file from the clock tick of the index may have changed again in that tick
		return s.changed.Before(c.indexedAt), false
	}
	return false, true
}

// readEntry reads the chunks that overlap entry e, each at most once, and reports whether all of them
// match the manifest.
func (c *alterationCheck) readEntry(ctx context.Context, e int) (whole bool, err error) {
	whole = true
	for n, end := c.img.chunksOf(e); n < end; n++ {
		if !c.read.Has(n) {
			c.read = c.read.With(n)
			if _, err := c.img.ReadChunk(n, c.buf); err != nil && !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrNotHeld) {
				return false, err
			}
		}
		if err := ctx.Err(); err != nil {
			return false, err
		}
		whole = whole && c.img.HasChunk(n)
	}
	return whole, nil
}

// blame ensures that a file of a missing chunk counts as altered.
func (c *alterationCheck) blame(in []manifest.Extent) {
	if !slices.ContainsFunc(in, func(x manifest.Extent) bool { return c.altered.Has(x.Entry) }) {
		last := slices.MaxFunc(in, func(a, b manifest.Extent) int { return c.modified[a.Entry].Compare(c.modified[b.Entry]) })
		c.altered = c.altered.With(last.Entry)
	}
}

// hasNoWriter reports whether it is certain that no process has the file p open or mapped for writing.
// Only the first write to a page of a mapping changes the file's times.
func (t *tree) hasNoWriter(p string) bool { return t.holdsFor(p, isUnwritten) }

// stampsShowWrites reports whether a write through a new shared mapping changes the stamp of a file.
func (b *contents) stampsShowWrites() bool {
	e := slices.IndexFunc(b.m.Entries, func(e manifest.Entry) bool { return e.Bytes > 0 })
	return e < 0 || b.t.holdsFor(b.m.Entries[e].Path, timesShowMappedWrites)
}

// holdsFor reports whether the file p can be opened, and passes a test.
func (t *tree) holdsFor(p string, test func(fd int) bool) bool {
	fd, err := t.openToRead(p)
	if err != nil {
		return false
	}
	defer unix.Close(fd) // read-only, so a close error loses nothing
	return test(fd)
}
