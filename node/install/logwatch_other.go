//go:build !linux

package install

import (
	"context"
	"errors"
	"time"
)

// A logWatch tells when a file is written to, on Linux.
type logWatch struct{}

func newLogWatch() (*logWatch, error) { return nil, errors.ErrUnsupported }

func (*logWatch) arm(string) error                    { return errors.ErrUnsupported }
func (*logWatch) wait(context.Context, time.Duration) {}
func (*logWatch) close() error                        { return nil }
