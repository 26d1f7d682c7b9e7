package bundle

import (
	"errors"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/internal/fileindex"
)

// timesMappedWrites reports whether a file system sets a file's times when a clean page of a shared mapping
// is written to. tmpfs does not, and overlayfs may be based on it.
func timesMappedWrites(fileSystem uint32) bool {
	switch fileSystem {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC:
		return true
	}
	return false
}

// writerOf requests a read lease, which the kernel refuses while a file is open for writing. Only a file's
// owner may request one, and network file systems refuse it for other reasons too.
func writerOf(fd int) writerState {
	if in := fileindex.FileSystemOf(fd); !timesMappedWrites(in) && in != unix.TMPFS_MAGIC && in != unix.OVERLAYFS_SUPER_MAGIC {
		return writerUnknown
	}
	switch _, err := unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_RDLCK); {
	case err == nil:
		_, _ = unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_UNLCK) // closing fd ends the lease too
		return noWriter
	case errors.Is(err, unix.EAGAIN):
		return hasWriter
	}
	return writerUnknown
}

// armChangeTime makes sure that the next change of a file sets its change time, and reports whether it will.
// A write to a dirty page of a shared mapping sets no time, so such pages are written to the disk first.
func armChangeTime(fd int) bool {
	const writeAndWait = unix.SYNC_FILE_RANGE_WAIT_BEFORE | unix.SYNC_FILE_RANGE_WRITE | unix.SYNC_FILE_RANGE_WAIT_AFTER
	return timesMappedWrites(fileindex.FileSystemOf(fd)) && (writerOf(fd) == noWriter || unix.SyncFileRange(fd, 0, 0, writeAndWait) == nil)
}
