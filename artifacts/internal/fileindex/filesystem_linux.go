package fileindex

import "golang.org/x/sys/unix"

// FileSystemOf returns the magic number of the file system that holds fd, or zero. What a stamp or a lease
// proves depends on it.
func FileSystemOf(fd int) uint32 {
	var st unix.Statfs_t
	if unix.Fstatfs(fd, &st) != nil {
		return 0
	}
	return uint32(st.Type)
}
