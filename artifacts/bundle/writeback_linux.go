package bundle

import (
	"os"

	"golang.org/x/sys/unix"
)

// startWriteback starts writing n bytes of f at offset off to the disk. It is only a hint: the
// final sync reports any errors.
func startWriteback(f *os.File, off, n int64) {
	_ = unix.SyncFileRange(int(f.Fd()), off, n, unix.SYNC_FILE_RANGE_WRITE)
}
