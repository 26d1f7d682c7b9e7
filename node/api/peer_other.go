//go:build !linux

package api

import "net"

// peerUID always returns false on this system. The caller's user ID is needed only for a socket
// that is shared with a group (see Share), which is supported on Linux only.
func peerUID(net.Conn) (uid int, ok bool) { return 0, false }
