//go:build !linux

package mss

// limit does nothing. macOS does not accept the limit before the handshake, and a peer that runs
// Linux limits both directions.
func limit(uintptr) {}
