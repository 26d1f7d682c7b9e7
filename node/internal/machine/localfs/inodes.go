package localfs

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// One in inodeReserveShare inodes, and at most maxInodeReserve, stay free for the running program
// and the node's records.
const inodeReserveShare, maxInodeReserve = 20, 1000

// An InodeError reports that a file system cannot hold enough files. It wraps ENOSPC.
type InodeError struct {
	Need, Free, Reserve uint64
}

func (e *InodeError) Error() string {
	return fmt.Sprintf("out of inodes: %d needed, %d free, %d reserved", e.Need, e.Free, e.Reserve)
}

// Unwrap returns ENOSPC.
func (e *InodeError) Unwrap() error { return unix.ENOSPC }

// CheckInodes returns an *InodeError unless dir can hold a tree of the given number of files and
// directories in place of its present contents. dir need not exist.
func CheckInodes(dir string, files int) error {
	if CheckMoreInodes(dir, files) == nil { // the tree is walked only if inodes are short
		return nil
	}
	return CheckMoreInodes(dir, files-CountFiles(dir))
}

// CheckMoreInodes is like CheckInodes for files that are added to the contents of dir. It returns
// nil if the number of free inodes is unknown.
func CheckMoreInodes(dir string, files int) error {
	var st unix.Statfs_t
	for errors.Is(unix.Statfs(dir, &st), unix.ENOENT) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	e := InodeError{Need: uint64(max(files, 0)), Free: st.Ffree, Reserve: min(st.Files/inodeReserveShare, maxInodeReserve)}
	if st.Files == 0 || e.Need == 0 || e.Need+e.Reserve <= e.Free { // btrfs and FAT report no inodes
		return nil
	}
	return &e
}

// CountFiles returns the number of readable files and directories below dir.
func CountFiles(dir string) (n int) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error { // never fails
		if err == nil && path != dir {
			n++
		}
		return nil
	})
	return n
}

// Size returns the capacity of the file system of an existing path in bytes, or 0 if it is unknown.
func Size(path string) uint64 {
	var st unix.Statfs_t
	if unix.Statfs(path, &st) != nil {
		return 0
	}
	return st.Blocks * uint64(st.Bsize)
}
