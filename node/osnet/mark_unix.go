//go:build unix

package osnet

import (
	"golang.org/x/sys/unix"
)

// mark sets the DSCP of a socket for both IPv4 and IPv6. A dual-stack socket needs both options,
// and other sockets may reject one of them. Errors are ignored, because unmarked packets are still
// delivered.
func mark(fd uintptr, dscp int) {
	const ecn = 2 // the two ECN bits below the DSCP belong to the kernel
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_TOS, dscp<<ecn)
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_TCLASS, dscp<<ecn)
}
