//go:build !linux && !darwin

package daemon

import "io"

// FailPoint returns nil on systems where a process cannot stop itself.
func FailPoint(string, io.Writer) func(string) { return nil }
