package store

import (
	"errors"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/internal/fileindex"
)

// dropPageCache advises the kernel to evict the file fd from the page cache, so that the next read
// comes from the disk. Errors are ignored.
func dropPageCache(fd int) { _ = unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) }

// readAhead advises the kernel to start reading the file fd. Errors are ignored.
func readAhead(fd int) { _ = unix.Fadvise(fd, 0, 0, unix.FADV_WILLNEED) }

// cloneFile makes the file dst share the blocks of src, if the file system supports reflinks.
func cloneFile(dst, src int) error { return unix.IoctlFileClone(dst, src) }

// preallocate allocates the blocks for n bytes at offset off of fd. Errors are ignored, because the
// following write either reports them or succeeds anyway.
func preallocate(fd int, off, n int64) { _ = unix.Fallocate(fd, 0, off, n) }

// isHole reports whether the n bytes at offset off of fd were never written. It returns false if
// that is unknown.
func isHole(fd int, off, n int64) bool {
	data, err := unix.Seek(fd, off, unix.SEEK_DATA)
	return errors.Is(err, unix.ENXIO) || (err == nil && data >= off+n)
}

// isOnlyUser reports whether it is certain that no process has the file open, mapped or running, apart
// from fd.
func isOnlyUser(fd int) bool { return getsLease(fd, unix.F_WRLCK) }

// isUnwritten is like isOnlyUser, but ignores processes that only read.
func isUnwritten(fd int) bool { return getsLease(fd, unix.F_RDLCK) }

// ubifsMagic is the file system type of UBIFS.
const ubifsMagic = 0x24051905

// getsLease reports whether the kernel grants a lease, which ends when fd is closed. It requests one only
// where a lease covers all users of a file. On overlayfs, for example, a mapping refers to the underlying
// file, and does not prevent a lease.
func getsLease(fd, kind int) bool {
	switch fileindex.FileSystemOf(fd) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.TMPFS_MAGIC, ubifsMagic:
	default:
		return false
	}
	_, err := unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, kind)
	return err == nil
}

// timesShowMappedWrites reports whether the first write through a shared mapping changes the times of the
// file fd. File systems in memory do not notice that write. Tests replace this function.
var timesShowMappedWrites = func(fd int) bool {
	switch fileindex.FileSystemOf(fd) {
	case 0, unix.TMPFS_MAGIC, unix.RAMFS_MAGIC, unix.HUGETLBFS_MAGIC:
		return false
	case unix.OVERLAYFS_SUPER_MAGIC: // it hides the type of the underlying file system
		return hasExtents(fd)
	}
	return true
}

// hasExtents reports whether the file fd is on a block device, by counting the extents of its first byte.
func hasExtents(fd int) bool {
	const fsIocFiemap = 0xC020660B
	request := struct {
		start, length uint64
		_             [4]uint32
	}{length: 1}
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), fsIocFiemap, uintptr(unsafe.Pointer(&request)))
	return errno == 0
}
