// Package tcp reads the statistics of a TCP socket and sets the options that matter on lossy links.
package tcp

import (
	"errors"
	"net"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

var (
	// ErrDenied means that the kernel has a congestion control algorithm but does not let this
	// process select it.
	ErrDenied = errors.New("not permitted by the kernel")
	// ErrMissing means that the kernel does not have the algorithm, or has not loaded its module.
	ErrMissing = errors.New("not provided by the kernel")
)

// SocketOf returns the socket of c, or nil if c has none.
func SocketOf(c net.Conn) tcpinfo.Socket {
	switch c := c.(type) {
	case tcpinfo.Socket:
		return c
	case syscall.Conn:
		if raw, err := c.SyscallConn(); err == nil {
			return osSocket{raw}
		}
	}
	return nil
}

// An osSocket is a socket of the operating system.
type osSocket struct{ raw syscall.RawConn }

func (s osSocket) control(f func(fd int) error) error {
	var err error
	if closed := s.raw.Control(func(fd uintptr) { err = f(int(fd)) }); closed != nil {
		return closed
	}
	return err
}
