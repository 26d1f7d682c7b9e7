package fabric

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
)

// Sockets return the operating system's errors, wrapped in a *net.OpError, so that the program
// under test cannot distinguish them from real ones.
var (
	errCrashed = fmt.Errorf("fabric: the host has crashed: %w", net.ErrClosed)
	errEnded   = fmt.Errorf("fabric: the network has shut down: %w", net.ErrClosed)

	errReset       = os.NewSyscallError("read", syscall.ECONNRESET)
	errPipe        = os.NewSyscallError("write", syscall.EPIPE)
	errTimedOut    = os.NewSyscallError("connect", syscall.ETIMEDOUT)
	errRefused     = os.NewSyscallError("connect", syscall.ECONNREFUSED)
	errInUse       = os.NewSyscallError("bind", syscall.EADDRINUSE)
	errForeign     = os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)
	errDown        = os.NewSyscallError("socket", syscall.ENETDOWN)
	errLong        = os.NewSyscallError("sendto", syscall.EMSGSIZE)
	errNoPort      = os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)
	errUnspecified = errors.New("missing address")
)

// opError wraps err as package net does. Callers must not pass io.EOF, which package net does not
// wrap.
func opError(op, network string, local, remote net.Addr, err error) error {
	return &net.OpError{Op: op, Net: network, Source: local, Addr: remote, Err: err}
}
