//go:build linux && (amd64 || arm64)

package disk

import (
	"strconv"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A change is an unsynced change to a directory entry, which a power cut can undo.
type change struct {
	at   time.Time
	from *directory // nil if the entry was created
	old  string
	to   *directory // nil if the entry was removed
	name string
	// trashName is the name in trashDir of the file that was removed or replaced. It is empty if
	// there is no such file.
	trashName string
}

// in reports whether c affects the directory dir.
func (c *change) in(dir inode) bool {
	return c.from != nil && c.from.id == dir || c.to != nil && c.to.id == dir
}

// A directory is a directory with unsynced changes.
type directory struct {
	id      inode
	fd      int
	changes int
}

// directory returns the directory that contains p, and increments that directory's count of
// changes.
func (d *Disk) directory(p dirEntry) *directory {
	st, e := stat(p.dir)
	if e != 0 {
		return nil
	}
	f := d.directories.at(idOf(&st))
	if f == nil {
		fd, e := openAt(p.dir, ".", pathOnly|unix.O_DIRECTORY, 0)
		if e != 0 {
			return nil
		}
		f = &directory{id: idOf(&st), fd: fd}
		d.directories.put(f.id, f)
	}
	f.changes++
	return f
}

func (d *Disk) releaseDirectory(f *directory) {
	if f == nil {
		return
	}
	if f.changes--; f.changes == 0 {
		d.directories.remove(f.id)
		closeFD(f.fd)
	}
}

// writeBackEvery is the number of changes, or of dirty files, between two calls of writeBack.
const writeBackEvery = 256

// recordChange records an unsynced change.
func (d *Disk) recordChange(c change) {
	c.at = time.Now()
	d.entryChanges = append(d.entryChanges, &c)
	if len(d.entryChanges)%writeBackEvery == 0 {
		d.writeBack()
	}
}

// recordCreation records that the entry p was created.
func (d *Disk) recordCreation(p dirEntry) {
	if d.set.forgets {
		d.recordChange(change{to: d.directory(p), name: p.base})
	}
}

// newTrashName returns an unused name in trashDir.
func (s *Set) newTrashName() string {
	s.trashed++
	return strconv.Itoa(s.trashed)
}

// syncEntries marks the selected changes as synced, and permanently deletes the files that they
// removed.
func (d *Disk) syncEntries(which func(*change) bool) {
	rest := d.entryChanges[:0:0]
	for _, c := range d.entryChanges {
		if !which(c) {
			rest = append(rest, c)
			continue
		}
		d.deleteTrash(c)
		d.releaseDirectory(c.from)
		d.releaseDirectory(c.to)
	}
	d.entryChanges = rest
}

func (d *Disk) deleteTrash(c *change) {
	if c.trashName == "" {
		return
	}
	if unlinkAt(d.set.trash, c.trashName, 0) != 0 {
		_ = unlinkAt(d.set.trash, c.trashName, unix.AT_REMOVEDIR) // an empty directory; on failure it is removed with the run
	}
}

// createEntry creates a directory entry on a disk by running the given function, and accounts for
// the entry's space.
func (s *Set) createEntry(dir int, path string, call func(dirEntry) syscall.Errno) (int, syscall.Errno, bool) {
	where, d := s.resolveEntry(dir, path)
	if d == nil {
		return passThrough()
	}
	defer where.close()
	if d.off {
		return handled(unix.EIO)
	}
	if e := d.allocateEntry(); e != 0 {
		if _, missing := statAt(where.dir, where.base); missing == 0 {
			e = unix.EEXIST
		}
		return handled(e)
	}
	e := call(where)
	if e != 0 {
		d.freeEntry()
	} else {
		d.recordCreation(where)
	}
	return handled(e)
}

func (s *Set) mkdir(dir int, path string, mode uint32) (int, syscall.Errno, bool) {
	return s.createEntry(dir, path, func(p dirEntry) syscall.Errno {
		_, _, e := syscall.RawSyscall6(unix.SYS_MKDIRAT, uintptr(p.dir), uintptr(unsafe.Pointer(cstring(p.base))), uintptr(mode), 0, 0, 0)
		return e
	})
}

func (s *Set) symlink(target string, dir int, path string) (int, syscall.Errno, bool) {
	return s.createEntry(dir, path, func(p dirEntry) syscall.Errno {
		_, _, e := syscall.RawSyscall6(unix.SYS_SYMLINKAT, uintptr(unsafe.Pointer(cstring(target))), uintptr(p.dir), uintptr(unsafe.Pointer(cstring(p.base))), 0, 0, 0)
		return e
	})
}

func (s *Set) link(from int, old string, dir int, path string) (int, syscall.Errno, bool) {
	return s.createEntry(dir, path, func(p dirEntry) syscall.Errno { return linkAt(from, old, p.dir, p.base) })
}

// unlink removes a directory entry. The file stays in trashDir until the removal is synced.
func (s *Set) unlink(dir int, path string, flags int) (int, syscall.Errno, bool) {
	where, d := s.resolveEntry(dir, path)
	if d == nil {
		return passThrough()
	}
	defer where.close()
	if d.off {
		return handled(unix.EIO)
	}
	st, e := statAt(where.dir, where.base)
	isDir := st.Mode&unix.S_IFMT == unix.S_IFDIR
	if e != 0 || !s.forgets || isDir != (flags&unix.AT_REMOVEDIR != 0) || isDir && hasEntries(where.dir, where.base) {
		if e = unlinkAt(where.dir, where.base, flags); e == 0 {
			d.freeFile(&st)
		}
		return handled(e)
	}
	trashName := s.newTrashName()
	if e = renameAt(where.dir, where.base, s.trash, trashName); e == 0 {
		d.freeFile(&st)
		d.recordChange(change{from: d.directory(where), old: where.base, trashName: trashName})
	}
	return handled(e)
}

// rename moves a directory entry, replacing any existing target.
func (s *Set) rename(dir int, path string, newDir int, newPath string, flags int) (int, syscall.Errno, bool) {
	from, d := s.resolveEntry(dir, path)
	if d != nil {
		defer from.close()
	}
	to, other := s.resolveEntry(newDir, newPath)
	if other != nil {
		defer to.close()
	}
	switch {
	case d == nil && other == nil:
		return passThrough()
	case d != other:
		return handled(unix.EXDEV)
	case d.off:
		return handled(unix.EIO)
	case flags&^unix.RENAME_NOREPLACE != 0:
		return handled(unix.EINVAL)
	}
	target, missing := statAt(to.dir, to.base)
	if missing == 0 && flags != 0 {
		return handled(unix.EEXIST)
	}
	if what, e := statAt(from.dir, from.base); e != 0 || missing == 0 && idOf(&what) == idOf(&target) {
		return handled(e)
	}
	trashName, e := s.saveReplaced(to, &target, missing == 0)
	if e != 0 {
		return handled(e)
	}
	if e := renameAt(from.dir, from.base, to.dir, to.base); e != 0 {
		if trashName != "" {
			_ = unlinkAt(s.trash, trashName, 0) // the target was not replaced
		}
		return handled(e)
	}
	if missing == 0 {
		d.freeFile(&target)
	}
	if s.forgets {
		d.recordChange(change{from: d.directory(from), old: from.base, to: d.directory(to), name: to.base, trashName: trashName})
	}
	return handled(0)
}

// saveReplaced preserves the file that a rename is about to replace, by linking it into trashDir.
func (s *Set) saveReplaced(p dirEntry, st *unix.Stat_t, exists bool) (trashName string, e syscall.Errno) {
	if !s.forgets || !exists {
		return "", 0
	}
	if st.Mode&unix.S_IFMT == unix.S_IFDIR {
		return "", unix.EEXIST // as for a non-empty directory; Starling never renames over one
	}
	trashName = s.newTrashName()
	return trashName, linkAt(p.dir, p.base, s.trash, trashName)
}
