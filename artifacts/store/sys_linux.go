package store

import (
	"errors"

	"golang.org/x/sys/unix"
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

// isOnlyUser reports whether no process has the file open, mapped or running, apart from fd. Only then does
// the kernel grant a write lease, which ends when fd is closed.
func isOnlyUser(fd int) bool {
	_, err := unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_WRLCK)
	return err == nil
}
