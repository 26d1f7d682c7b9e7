package mss

import "golang.org/x/sys/unix"

// limit sets the maximum segment size. An error is ignored, because the socket still works on
// ordinary paths. "starling doctor" reports the others.
func limit(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, Bytes) }
