//go:build !linux

package badlink

import (
	"context"
	"errors"
)

// InNamespace always reports false, because network namespaces require Linux.
func InNamespace() bool { return false }

// ReexecInNamespace returns an error, because network namespaces require Linux.
func ReexecInNamespace(context.Context) (int, error) {
	return 0, errors.New("network namespaces are available only on Linux")
}

// Open returns an error, because network namespaces require Linux.
func Open(context.Context, int, Link) error { return errors.ErrUnsupported }
