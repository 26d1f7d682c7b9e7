//go:build linux && (amd64 || arm64)

package disk

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// A Loss summarises the effect of a power cut.
type Loss struct {
	Files int // files that lost unsynced writes
	Names int // creations, removals and renames that were undone
	Whole int // unsynced files and directory changes that survived
}

// String formats l for a report.
func (l Loss) String() string {
	return fmt.Sprintf("loses writes to %d files and %d directory entries; unsynced changes kept: %d", l.Files, l.Names, l.Whole)
}

// Cut simulates a power failure, with random choices from r. Each file keeps either all or none of
// its unsynced writes. If torn is true, it may also keep individual pages and sectors. Each
// directory keeps a prefix of its unsynced changes.
//
// Writes fail until PowerOn. Descriptors that were opened before the cut can never write again.
func (d *Disk) Cut(r *rand.Rand, torn bool) (l Loss) {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	d.writeBack()
	for _, f := range d.dirty {
		if f.loseUnsynced(r, torn) {
			l.Files++
		} else {
			l.Whole++
		}
		f.markSynced()
	}
	d.dirty = nil
	undone := d.chooseUndone(r)
	for _, c := range slices.Backward(d.entryChanges) {
		if undone[c] {
			d.undo(c)
			l.Names++
		} else {
			l.Whole++
		}
	}
	d.syncEntries(func(*change) bool { return true })
	d.off = true
	d.powerCycle++
	return l
}

// PowerOff syncs everything and then turns the disk off, as in a clean shutdown.
func (d *Disk) PowerOff() {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	d.syncAll()
	d.off = true
	d.powerCycle++
}

// PowerOn turns the disk back on.
func (d *Disk) PowerOn() {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	d.off = false
}

// loseUnsynced randomly reverts unsynced writes to f, and reports whether it did.
func (f *file) loseUnsynced(r *rand.Rand, torn bool) bool {
	now := f.length()
	const all, none = 0, 1
	how := r.IntN(2)
	if torn {
		how = r.IntN(4) // half of the files keep a mix of old and new data
	}
	if how == all {
		return false
	}
	size := f.size
	if how != none && r.IntN(2) == 0 {
		size = now
	}
	for _, n := range slices.Sorted(maps.Keys(f.pages)) {
		kept := 0
		if how != none {
			kept = []int{0, page, r.IntN(page/sector) * sector}[r.IntN(3)]
		}
		if n*page+int64(kept) >= size {
			continue // beyond the end of the file
		}
		was := f.pages[n]
		if was == nil {
			was = make([]byte, page)
		}
		f.mustSucceed(writeAt(f.fd, was[kept:], n*page+int64(kept)))
	}
	f.mustSucceed(0, truncate(f.fd, size))
	return true
}

// mustSucceed panics if one of the simulator's own writes failed, because the run would be
// meaningless.
func (f *file) mustSucceed(_ int, e syscall.Errno) {
	if e != 0 {
		panic(fmt.Sprintf("disk: undo a write on %s: %v", f.d.name, e))
	}
}

// chooseUndone randomly selects the changes to undo: a suffix of each directory's changes.
// Directories that are connected by a rename count as one.
func (d *Disk) chooseUndone(r *rand.Rand) map[*change]bool {
	group := map[*directory]*directory{}
	root := func(f *directory) *directory {
		for group[f] != nil {
			f = group[f]
		}
		return f
	}
	for _, c := range d.entryChanges {
		if c.from != nil && c.to != nil && root(c.from) != root(c.to) {
			group[root(c.to)] = root(c.from)
		}
	}
	var roots []*directory // ordered by first change
	of := map[*directory][]*change{}
	for _, c := range d.entryChanges {
		f := root(cmp.Or(c.to, c.from))
		if of[f] == nil {
			roots = append(roots, f)
		}
		of[f] = append(of[f], c)
	}
	undone := map[*change]bool{}
	for _, f := range roots {
		for _, c := range of[f][r.IntN(len(of[f])+1):] {
			undone[c] = true
		}
	}
	return undone
}

// undo reverts a change. It tolerates entries that are missing because a change in another
// directory was reverted.
func (d *Disk) undo(c *change) {
	lost := d.set.trash
	switch {
	case c.from == nil: // created
		_ = renameAt(c.to.fd, c.name, lost, d.set.newTrashName())
	case c.to == nil: // removed
		d.restoreEntry(lost, c.trashName, c.from.fd, c.old)
	default:
		d.restoreEntry(c.to.fd, c.name, c.from.fd, c.old)
		if c.trashName != "" {
			d.restoreEntry(lost, c.trashName, c.to.fd, c.name)
		}
	}
	c.trashName = ""
}

// restoreEntry renames a directory entry back to its previous location.
func (d *Disk) restoreEntry(from int, name string, to int, old string) {
	e := renameAt(from, name, to, old)
	if e != 0 && e != unix.ENOENT {
		panic(fmt.Sprintf("disk: undo the directory entry %s on %s: %v", old, d.name, e))
	}
}
