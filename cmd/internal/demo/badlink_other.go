//go:build !linux

package demo

import (
	"context"
	"errors"
)

// inNamespace always reports false, because network namespaces require Linux.
func inNamespace() bool { return false }

// reexecInNamespace returns an error, because network namespaces require Linux.
func reexecInNamespace(context.Context) (int, error) {
	return 0, errors.New("network namespaces are available only on Linux")
}

// openBadLink returns an error, because network namespaces require Linux.
func openBadLink(context.Context, int, badLink) error { return errors.ErrUnsupported }
