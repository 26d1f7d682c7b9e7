package localfs

import "golang.org/x/sys/unix"

// NoExec reports whether the file system of an existing path is mounted with noexec.
func NoExec(path string) bool {
	var st unix.Statfs_t
	return unix.Statfs(path, &st) == nil && st.Flags&unix.ST_NOEXEC != 0
}
