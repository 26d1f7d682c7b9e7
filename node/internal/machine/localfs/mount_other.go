//go:build !linux

package localfs

// NoExec reports whether the file system of path is mounted with noexec. Only Linux supports it.
func NoExec(string) bool { return false }
