//go:build !linux

package api

import "net"

// peerUID always fails, because Share is supported on Linux only.
func peerUID(net.Conn) (uid int, ok bool) { return 0, false }
