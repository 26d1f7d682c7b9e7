//go:build !linux

package durable

import "errors"

// SyncFS is supported only on Linux.
func SyncFS(int) error { return errors.ErrUnsupported }
