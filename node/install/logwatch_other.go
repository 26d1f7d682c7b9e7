//go:build !linux

package install

import (
	"context"
	"errors"
	"time"
)

// A logWatch detects writes to a file. Only Linux supports it.
type logWatch struct{}

func newLogWatch() (*logWatch, error) { return nil, errors.ErrUnsupported }

func (*logWatch) arm(string) error                    { return errors.ErrUnsupported }
func (*logWatch) wait(context.Context, time.Duration) {}
func (*logWatch) close() error                        { return nil }
