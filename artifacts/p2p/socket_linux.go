package p2p

import (
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Sockets do not block, so the Go runtime need not hear of calls on them. Each that it hears of
// wakes its monitor thread, which on a node that is woken a few hundred times a second costs more
// than the call.

// readSocket is read(2) on a socket that does not block; b is not empty.
func readSocket(fd int, b []byte) (int, error) { return socketCall(unix.SYS_READ, uintptr(fd), b) }

// writeSocket is c.Write. sys is c's, or nil if c is not the kernel's.
func writeSocket(c net.Conn, sys syscall.RawConn, b []byte) (done int, err error) {
	if sys == nil {
		return c.Write(b)
	}
	var failed error
	err = sys.Write(func(fd uintptr) bool {
		for done < len(b) {
			n, err := socketCall(unix.SYS_WRITE, fd, b[done:])
			switch done += n; err {
			case nil, unix.EINTR:
			case unix.EAGAIN:
				return false
			default:
				failed = &net.OpError{Op: "write", Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError("write", err)}
				return true
			}
		}
		return true
	})
	if err != nil {
		return done, err
	}
	return done, failed
}

func socketCall(call, fd uintptr, b []byte) (int, error) {
	n, _, errno := unix.RawSyscall(call, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// setSocketOption is setsockopt(2) at the level of the socket.
func setSocketOption(fd, option int, value int32) error {
	_, _, errno := unix.RawSyscall6(unix.SYS_SETSOCKOPT, uintptr(fd), unix.SOL_SOCKET, uintptr(option), uintptr(unsafe.Pointer(&value)), unsafe.Sizeof(value), 0)
	if errno != 0 {
		return errno
	}
	return nil
}
