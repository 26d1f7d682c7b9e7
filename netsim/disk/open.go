//go:build linux && (amd64 || arm64)

package disk

import (
	"cmp"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// A dirEntry locates a name that may or may not exist. It holds an open descriptor of the parent
// directory and the last element of the path.
type dirEntry struct {
	dir  int
	base string
}

func (p dirEntry) close() { closeFD(p.dir) }

// resolveEntry returns the dirEntry for path and the disk that holds it. If the disk is not nil,
// the dirEntry holds an open descriptor of the parent directory. Otherwise no descriptor is open.
func (s *Set) resolveEntry(dir int, path string) (dirEntry, *Disk) {
	path = strings.TrimRight(path, "/")
	up, base := filepath.Split(path)
	if base == "" || base == "." || base == ".." {
		return dirEntry{}, nil // the root or an existing directory, which no hooked call renames
	}
	up = cmp.Or(up, ".")
	fd, e := openAt(dir, up, pathOnly|unix.O_DIRECTORY, 0)
	if e != 0 {
		return dirEntry{}, nil // the kernel reports the error
	}
	d := s.diskOf(fd)
	if d == nil {
		closeFD(fd)
	}
	return dirEntry{fd, base}, d
}

// open opens a file, and tracks the descriptor if the file is on a disk.
func (s *Set) open(dir int, path string, flags int, mode uint32) (int, syscall.Errno, bool) {
	if flags&unix.O_TMPFILE == unix.O_TMPFILE {
		if d := s.diskAt(dir, path); d != nil {
			return handled(unix.EOPNOTSUPP)
		}
		return passThrough()
	}
	writes := flags&unix.O_ACCMODE != unix.O_RDONLY
	if flags&unix.O_CREAT == 0 && !writes {
		fd, e := openAt(dir, path, flags, mode)
		if e == 0 {
			s.trackReader(fd, flags)
		}
		return fd, e, true
	}
	where, d := s.resolveEntry(dir, path)
	if d == nil {
		return passThrough()
	}
	defer where.close()
	if d.off {
		return handled(unix.EIO)
	}
	_, missing := statAt(where.dir, where.base)
	made := missing == unix.ENOENT && flags&unix.O_CREAT != 0
	if made {
		if e := d.allocateEntry(); e != 0 {
			return handled(e)
		}
	}
	// Symbolic links that are dangling or point outside the disk are not modelled.
	fd, e := openAt(where.dir, where.base, flags&^unix.O_TRUNC, mode)
	if e != 0 {
		if made {
			d.freeEntry()
		}
		return handled(e)
	}
	if made {
		d.recordCreation(where)
	}
	if e := s.trackWriter(d, fd, flags); e != 0 {
		closeFD(fd)
		return handled(e)
	}
	return fd, 0, true
}

// diskAt returns the disk that holds an existing file or directory, or nil.
func (s *Set) diskAt(dir int, path string) *Disk {
	fd, e := openAt(dir, path, pathOnly, 0)
	if e != 0 {
		return nil
	}
	defer closeFD(fd)
	return s.diskOf(fd)
}

// trackReader tracks a read-only descriptor if it refers to a directory, because a directory can be
// synced through such a descriptor.
func (s *Set) trackReader(fd, flags int) {
	s.setHandle(fd, nil)
	if flags&unix.O_PATH != 0 {
		return
	}
	st, e := stat(fd)
	if e != 0 || st.Mode&unix.S_IFMT != unix.S_IFDIR {
		return
	}
	if d := s.diskOf(fd); d != nil {
		s.setHandle(fd, &handle{d: d, powerCycle: d.powerCycle, dir: idOf(&st)})
	}
}

// trackWriter tracks a writable descriptor, and truncates the file if flags contains O_TRUNC.
func (s *Set) trackWriter(d *Disk, fd, flags int) syscall.Errno {
	s.setHandle(fd, nil)
	st, e := stat(fd)
	if e != 0 || st.Mode&unix.S_IFMT != unix.S_IFREG {
		return e
	}
	f := s.files.at(idOf(&st))
	if f == nil {
		own, e := reopen(fd)
		if e != 0 {
			return unix.EOPNOTSUPP // the file is write-only, which Starling never uses
		}
		f = &file{d: d, id: idOf(&st), fd: own}
		s.files.put(f.id, f)
	}
	f.handles++
	h := &handle{d: d, f: f, powerCycle: d.powerCycle, appends: flags&unix.O_APPEND != 0}
	s.setHandle(fd, h)
	if flags&unix.O_TRUNC != 0 && st.Size > 0 {
		return h.truncate(0)
	}
	return 0
}

// close stops tracking fd. The kernel closes the descriptor.
func (s *Set) close(fd int) {
	h := s.handle(fd)
	s.setHandle(fd, nil)
	if h != nil && h.f != nil {
		h.f.handles--
		s.release(h.f)
	}
}

// release stops tracking f if it is synced and has no open descriptors.
func (s *Set) release(f *file) {
	if f.handles == 0 && f.pages == nil && s.files.at(f.id) == f {
		s.files.remove(f.id)
		closeFD(f.fd)
	}
}

// dup duplicates a descriptor and tracks the copy.
func (s *Set) dup(trap, a1, a2, a3 uintptr) (int, syscall.Errno, bool) {
	fd, e := result(syscall.RawSyscall6(trap, a1, a2, a3, 0, 0, 0))
	if e != 0 {
		return handled(e)
	}
	s.close(fd) // dup3 closed the target descriptor if it was open
	if h := s.handle(int(int32(a1))); h != nil {
		s.setHandle(fd, h)
		if h.f != nil {
			h.f.handles++
		}
	}
	return fd, 0, true
}
