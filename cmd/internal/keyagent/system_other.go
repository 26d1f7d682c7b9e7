//go:build !linux && !darwin

package keyagent

import "os"

// disableTracing does nothing on this platform.
func disableTracing() error { return nil }

// peerUID returns the current user, because this platform has no peer credentials. Only the mode of
// the socket's directory excludes other users.
func peerUID(int) (int, error) { return os.Geteuid(), nil }
