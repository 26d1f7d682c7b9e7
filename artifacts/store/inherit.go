package store

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/internal/fileindex"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// An inheritance is what an image has kept of the previous image in its directory. It is immutable and not
// stored, so Seal reads all files after a restart.
type inheritance struct {
	stamps []fileindex.Stamp // by entry; zero unless the entry was kept
	chunks manifest.Bitmap   // the chunks that were in place
	hashed int64             // as in fileindex.Index; zero after a reboot
}

// inherits reports whether entry e was kept.
func (i *Image) inherits(e int) bool {
	h := i.inherited.Load()
	return h != nil && h.stamps[e] != 0
}

// inherit marks the chunks as held that the index shows to be in place. It keeps their files, and removes
// all other files. It first removes the index, which describes only a sealed image.
func (i *Image) inherit() error {
	x := fileindex.Load(i.index)
	if x == nil {
		return i.t.wipe()
	}
	if err := errors.Join(i.removeIndex(), i.t.scanMounts(), i.t.chmod(".", ownerDir)); err != nil {
		return err
	}
	h := &inheritance{stamps: i.stamps()}
	if x.Boot != "" && x.Boot == fileindex.BootID() && i.stampsShowWrites() {
		h.hashed = x.Hashed
	}
	inPlace := func() *fileindex.Unchanged {
		u := x.Compare(i.m.Entries, h.stamps)
		h.chunks = nil
		for n, want := range i.m.Chunks {
			if c, after := u.ChunkAt(i.layout.Offset(n)); after >= 0 && c == want {
				h.chunks = h.chunks.With(n)
			}
		}
		return u
	}
	unchanged := inPlace()
	for e := range i.m.Entries { // a file may be partly overwritten only if no process is using it
		if held, all := i.count(h.chunks, e); !unchanged.Entries.Has(e) || held > 0 && held < all && i.t.inUse(i.m.Entries[e].Path) {
			h.stamps[e] = 0
		}
	}
	inPlace()
	for e := range i.m.Entries {
		if held, all := i.count(h.chunks, e); held == 0 && all > 0 {
			h.stamps[e] = 0
		}
	}
	i.inherited.Store(h)
	for _, n := range h.chunks.All() {
		i.heldChunks.add(n)
	}
	t, done := i.t.withDirCache()
	defer done()
	return i.prune(t, ".")
}

// count returns how many of the chunks that overlap entry e are in set, and how many there are.
func (b *contents) count(set manifest.Bitmap, e int) (in, all int) {
	first, end := b.chunksOf(e)
	for n := first; n < end; n++ {
		if set.Has(n) {
			in++
		}
	}
	return in, end - first
}

// stamps returns the current stamp of each entry, or zero if it cannot be read.
func (b *contents) stamps() []fileindex.Stamp {
	t, done := b.t.withDirCache()
	defer done()
	all := make([]fileindex.Stamp, len(b.m.Entries))
	for e := range b.m.Entries {
		if s, err := t.stat(b.m.Entries[e].Path); err == nil {
			all[e] = s.stamp
		}
	}
	return all
}

// inUse reports whether another process may be using the file p, such as one that an old release has left.
func (t *tree) inUse(p string) bool {
	fd, err := t.openToRead(p)
	if err != nil {
		return true
	}
	defer unix.Close(fd) // read-only, so a close error loses nothing
	return !isOnlyUser(fd)
}

// prune removes everything below dir except for inherited entries and the directories of the manifest.
func (i *Image) prune(t *tree, dir string) error {
	names, err := t.names(dir)
	slices.Sort(names)
	for _, name := range names {
		p := path.Join(dir, name)
		switch e := i.find(p); {
		case err != nil:
			return err
		case e >= 0 && i.m.Entries[e].Kind == manifest.Dir && t.isOwnDir(p):
			err = i.prune(t, p)
		case e < 0 || !i.inherits(e):
			err = t.remove(p)
		}
	}
	return err
}

// isOwnDir reports whether p is a readable directory of this user, and no mount point.
func (t *tree) isOwnDir(p string) bool {
	s, err := t.stat(p)
	return err == nil && s.kind == manifest.Dir && int(s.owner) == os.Geteuid() && s.mode&0o500 == 0o500 && t.mountOver(p) == ""
}

// unverified returns the index of the tree as it is now, and the chunks to verify before that index is valid.
// Those are all but the inherited chunks in files that have not changed since.
func (i *Image) unverified() (x fileindex.Index, chunks []int) {
	x = fileindex.Index{Manifest: i.m, Hashed: time.Now().Unix(), Boot: fileindex.BootID()}
	if i.index != "" {
		x.Stamps = i.stamps()
	}
	h := i.inherited.Load()
	if h == nil || h.hashed == 0 || time.Since(time.Unix(h.hashed, 0)).Abs() >= fileindex.MaxAge {
		h = &inheritance{hashed: x.Hashed}
	}
	x.Hashed = h.hashed
	changed := func(at manifest.Extent) bool { return x.Stamps[at.Entry] != h.stamps[at.Entry] }
	for n := range i.m.Chunks {
		if !h.chunks.Has(n) || slices.ContainsFunc(i.layout.Extents(n), changed) {
			chunks = append(chunks, n)
		}
	}
	return x, chunks
}

// saveIndex stores the index of a sealed image. A failure only makes the next update slower.
func (i *Image) saveIndex(x fileindex.Index) {
	if i.inherited.Store(nil); i.index == "" {
		return
	}
	err := i.faultHook.step("index", i.index)
	if err == nil {
		err = x.Save(i.index)
	}
	if err != nil {
		i.log.Warn("cannot save the index of the files; the next update will write all files again", "path", i.index, "err", err)
	}
}

// distrustIndex removes the index after damage was found, because a disk that corrupts a file does not
// change its stamp. It does so even for an image that is open read-only.
func (i *Image) distrustIndex() {
	if i.inherited.Store(nil); i.index == "" {
		return
	}
	if err := i.removeIndex(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		i.log.Error("cannot remove the index of a damaged image; the next update may keep damaged files", "path", i.index, "err", err)
	}
}

func (i *Image) removeIndex() error {
	if err := os.Remove(i.index); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(i.index))
}
