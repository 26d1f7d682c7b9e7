//go:build !unix

package osnet

// mark does nothing, because this system cannot set the DSCP of a socket.
func mark(uintptr, int) {}
