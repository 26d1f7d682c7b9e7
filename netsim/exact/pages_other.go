//go:build !linux

package exact

import "errors"

func moveToHugePages() error { return errors.ErrUnsupported }
