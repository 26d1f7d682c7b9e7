package durable

import "golang.org/x/sys/unix"

// SyncFS syncs the whole file system that contains fd. Before Linux 5.8 it reports no write errors.
func SyncFS(fd int) error { return unix.Syncfs(fd) }
