//go:build linux && (amd64 || arm64)

package disk

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Fill limits the free space to the given number of bytes. File data uses space in whole pages, and
// each directory entry uses one page. Truncation and removal free space.
func (d *Disk) Fill(free int64) {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	d.limited, d.free = true, free
}

// ReportInodes sets the number of free inodes that statfs reports while the space is limited. Zero
// reports the host's number. The number does not limit the creation of files.
func (d *Disk) ReportInodes(free uint64) {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	d.inodes = free
}

// Empty removes the limit set by Fill.
func (d *Disk) Empty() {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	d.limited = false
}

// Free returns the number of free bytes, and reports whether the space is limited.
func (d *Disk) Free() (int64, bool) {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	return d.free, d.limited
}

func (d *Disk) allocate(n int64) syscall.Errno {
	if !d.limited {
		return 0
	}
	if d.free < n {
		return unix.ENOSPC
	}
	d.free -= n
	return 0
}

func (d *Disk) deallocate(n int64) {
	if d.limited {
		d.free += n
	}
}

func (d *Disk) allocateEntry() syscall.Errno { return d.allocate(page) }
func (d *Disk) freeEntry()                   { d.deallocate(page) }

// freeFile frees the space of a removed entry, and of its file if this was the last link.
func (d *Disk) freeFile(st *unix.Stat_t) {
	d.freeEntry()
	if st.Mode&unix.S_IFMT == unix.S_IFREG && st.Nlink <= 1 {
		d.deallocate(st.Blocks * sector)
	}
}

// allocatedBytes returns the space that f uses, or 0 if the disk's space is not limited.
func (f *file) allocatedBytes() int64 {
	if !f.d.limited {
		return 0
	}
	st, e := stat(f.fd)
	if e != 0 {
		return 0
	}
	return st.Blocks * sector
}

// allocatePages allocates the pages for a write of n bytes at off. It returns the number of bytes
// that fit.
func (d *Disk) allocatePages(f *file, off int64, n int) (int, syscall.Errno) {
	if !d.limited {
		return n, 0
	}
	for at := off / page * page; at < off+int64(n); at += page {
		if f.isAllocated(at) {
			continue
		}
		if e := d.allocate(page); e != 0 {
			if fits := at - off; fits > 0 {
				return int(fits), 0
			}
			return 0, e
		}
	}
	return n, 0
}

// isAllocated reports whether the page at the given offset is already allocated.
func (f *file) isAllocated(at int64) bool {
	data, e := seek(f.fd, at, unix.SEEK_DATA)
	return e == 0 && data < at+page
}

// statfs handles the statfs call for a path on a disk.
func (s *Set) statfs(path string, st *unix.Statfs_t) (int, syscall.Errno, bool) {
	d := s.diskAt(atCwd, path)
	if d == nil {
		return passThrough()
	}
	_, _, e := syscall.RawSyscall6(unix.SYS_STATFS, uintptr(unsafe.Pointer(cstring(path))), uintptr(unsafe.Pointer(st)), 0, 0, 0, 0)
	d.setFreeBlocks(st)
	return handled(e)
}

func (d *Disk) fstatfs(fd int, st *unix.Statfs_t) (int, syscall.Errno) {
	n, e := result(syscall.RawSyscall6(unix.SYS_FSTATFS, uintptr(fd), uintptr(unsafe.Pointer(st)), 0, 0, 0, 0))
	d.setFreeBlocks(st)
	return n, e
}

// totalInodes is the number of inodes of a disk with ReportInodes.
const totalInodes = 1 << 16

// setFreeBlocks overwrites the free space in st with the simulated value.
func (d *Disk) setFreeBlocks(st *unix.Statfs_t) {
	if d.limited && st.Bsize > 0 {
		st.Bavail = uint64(d.free) / uint64(st.Bsize)
		st.Bfree = st.Bavail
	}
	if d.limited && d.inodes > 0 {
		st.Files, st.Ffree = totalInodes, d.inodes
	}
}
