//go:build linux && (amd64 || arm64)

package disk

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/netsim/exact"
)

// hookedCalls lists the system calls that a Set intercepts, and which of their arguments are
// pointers.
var hookedCalls = map[uintptr]exact.Pointers{
	unix.SYS_OPENAT: {1: true}, unix.SYS_OPENAT2: {1: true, 2: true}, unix.SYS_CLOSE: {}, unix.SYS_DUP: {}, unix.SYS_DUP3: {},
	unix.SYS_WRITE: {1: true}, unix.SYS_PWRITE64: {1: true}, unix.SYS_FTRUNCATE: {},
	unix.SYS_FSYNC: {}, unix.SYS_FDATASYNC: {}, unix.SYS_SYNCFS: {},
	unix.SYS_MKDIRAT: {1: true}, unix.SYS_SYMLINKAT: {0: true, 2: true}, unix.SYS_LINKAT: {1: true, 3: true},
	unix.SYS_UNLINKAT: {1: true}, unix.SYS_RENAMEAT: {1: true, 3: true}, unix.SYS_RENAMEAT2: {1: true, 3: true},
	unix.SYS_STATFS: {0: true, 1: true}, unix.SYS_FSTATFS: {1: true},
	// These calls fail on a simulated disk.
	unix.SYS_TRUNCATE: {0: true}, unix.SYS_WRITEV: {1: true}, unix.SYS_PWRITEV: {1: true}, unix.SYS_PWRITEV2: {1: true},
	unix.SYS_SENDFILE: {2: true}, unix.SYS_SPLICE: {1: true, 3: true}, unix.SYS_COPY_FILE_RANGE: {1: true, 3: true},
	unix.SYS_FALLOCATE: {}, unix.SYS_MMAP: {},
}

// intercept is the system call hook. If it returns done == false, the call is passed to the kernel.
func (s *Set) intercept(trap, a1, a2, a3, a4, a5, a6 uintptr, p, q unsafe.Pointer) (r, errno uintptr, done bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, e := 0, syscall.Errno(0)
	switch trap {
	case unix.SYS_OPENAT:
		n, e, done = s.open(dirOf(a1), goString(p), int(a3), uint32(a4))
	case unix.SYS_OPENAT2:
		how := (*unix.OpenHow)(q)
		n, e, done = s.open(dirOf(a1), goString(p), int(how.Flags), uint32(how.Mode))
	case unix.SYS_CLOSE:
		s.close(int(a1))
	case unix.SYS_DUP, unix.SYS_DUP3:
		n, e, done = s.dup(trap, a1, a2, a3)
	case unix.SYS_MKDIRAT:
		n, e, done = s.mkdir(dirOf(a1), goString(p), uint32(a3))
	case unix.SYS_SYMLINKAT:
		n, e, done = s.symlink(goString(p), dirOf(a2), goString(q))
	case unix.SYS_LINKAT:
		n, e, done = s.link(dirOf(a1), goString(p), dirOf(a3), goString(q))
	case unix.SYS_UNLINKAT:
		n, e, done = s.unlink(dirOf(a1), goString(p), int(a3))
	case unix.SYS_RENAMEAT:
		n, e, done = s.rename(dirOf(a1), goString(p), dirOf(a3), goString(q), 0)
	case unix.SYS_RENAMEAT2:
		n, e, done = s.rename(dirOf(a1), goString(p), dirOf(a3), goString(q), int(a5))
	case unix.SYS_STATFS:
		n, e, done = s.statfs(goString(p), (*unix.Statfs_t)(q))
	case unix.SYS_TRUNCATE:
		if d := s.diskAt(atCwd, goString(p)); d != nil {
			n, e, done = handled(unix.ENOSYS)
		}
	default:
		n, e, done = s.interceptFile(trap, a1, a2, a3, a4, a5, p)
	}
	if e != 0 {
		n = -1
	}
	return uintptr(n), uintptr(e), done
}

// interceptFile handles the system calls that take a file descriptor.
func (s *Set) interceptFile(trap, a1, a2, a3, a4, a5 uintptr, p unsafe.Pointer) (n int, e syscall.Errno, done bool) {
	fd := a1
	switch trap { // calls whose descriptor is not the first argument
	case unix.SYS_SPLICE, unix.SYS_COPY_FILE_RANGE:
		fd = a3
	case unix.SYS_MMAP:
		fd = a5
	}
	h := s.handle(int(int32(fd)))
	if h == nil {
		return s.interceptUntracked(trap, int(int32(fd)), p)
	}
	switch trap {
	case unix.SYS_WRITE, unix.SYS_PWRITE64:
		if h.f == nil {
			return 0, 0, false // the kernel returns the appropriate error
		}
		data := unsafe.Slice((*byte)(p), int(a3))
		if trap == unix.SYS_PWRITE64 && !h.appends {
			n, e = h.write(data, int64(a4))
		} else {
			n, e = h.writeAtCursor(int(fd), data)
		}
	case unix.SYS_FTRUNCATE:
		if h.f == nil {
			return 0, 0, false
		}
		e = h.truncate(int64(a2))
	case unix.SYS_FSYNC, unix.SYS_FDATASYNC:
		e = h.sync()
	case unix.SYS_SYNCFS:
		e = h.syncAll()
	case unix.SYS_FSTATFS:
		n, e = h.d.fstatfs(int(fd), (*unix.Statfs_t)(p))
	case unix.SYS_MMAP:
		const shared, write = unix.MAP_SHARED, unix.PROT_WRITE
		if h.f == nil || a4&shared == 0 || a3&write == 0 {
			return 0, 0, false
		}
		e = unix.ENODEV
	case unix.SYS_FALLOCATE:
		e = unix.EOPNOTSUPP
	case unix.SYS_SENDFILE, unix.SYS_SPLICE, unix.SYS_COPY_FILE_RANGE:
		e = unix.EINVAL // package os falls back to reads and writes
	default:
		e = unix.ENOSYS
	}
	return n, e, true
}

// interceptUntracked handles system calls on descriptors that the Set does not track, such as
// read-only descriptors. These calls must be intercepted too, because a file can be synced through
// any of its descriptors.
func (s *Set) interceptUntracked(trap uintptr, fd int, p unsafe.Pointer) (int, syscall.Errno, bool) {
	switch trap {
	case unix.SYS_FSYNC, unix.SYS_FDATASYNC:
		st, e := stat(fd)
		if f := s.files.at(idOf(&st)); e == 0 && f != nil {
			return handled((&handle{d: f.d, f: f, powerCycle: f.d.powerCycle}).sync())
		}
	case unix.SYS_SYNCFS, unix.SYS_FSTATFS:
		d := s.diskOf(fd)
		switch {
		case d == nil:
		case trap == unix.SYS_SYNCFS:
			return handled((&handle{d: d, powerCycle: d.powerCycle}).syncAll())
		default:
			n, e := d.fstatfs(fd, (*unix.Statfs_t)(p))
			return n, e, true
		}
	}
	return passThrough()
}

// dirOf converts the directory argument of an *at system call to a descriptor.
func dirOf(a uintptr) int { return int(int32(a)) }

// handled returns the hook's result for a call that was handled and returns only an error.
func handled(e syscall.Errno) (int, syscall.Errno, bool) { return 0, e, true }

// passThrough returns the hook's result for a call that the kernel should handle.
func passThrough() (int, syscall.Errno, bool) { return 0, 0, false }
