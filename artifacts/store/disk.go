package store

import (
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Disk returns the space available to the current user, and the total size, of the file system that
// holds dir, in bytes. If dir does not exist, its nearest existing ancestor is used.
func Disk(dir string) (free, total int64, err error) {
	var st unix.Statfs_t
	if err := statNearest(dir, "free space", func(dir string) error { return unix.Statfs(dir, &st) }); err != nil {
		return 0, 0, err
	}
	return blockBytes(int64(st.Bavail), int64(st.Bsize)), blockBytes(int64(st.Blocks), int64(st.Bsize)), nil
}

// blockBytes returns blocks times size, or math.MaxInt64 if the product overflows.
func blockBytes(blocks, size int64) int64 {
	if size > 0 && blocks > math.MaxInt64/size {
		return math.MaxInt64
	}
	return blocks * size
}

// Size returns the disk usage of the files below dir, in bytes. Holes and missing files count as
// zero.
func Size(dir string) (bytes int64, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			if os.IsNotExist(err) {
				return nil
			}
			return err
		}
		var st unix.Stat_t
		if err := retryEINTR(func() error { return unix.Lstat(path, &st) }); err != nil {
			if err == unix.ENOENT {
				return nil
			}
			return &os.PathError{Op: "stat", Path: path, Err: err}
		}
		bytes += st.Blocks * 512
		return nil
	})
	return bytes, err
}
