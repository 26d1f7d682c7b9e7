package p2p

import (
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The sockets are non-blocking, so these functions use raw system calls that bypass the Go
// scheduler. A regular system call wakes the runtime's monitor thread (sysmon). On a node that
// wakes up a few hundred times a second, that costs more than the call itself.

// readSocket calls read(2) on a non-blocking socket. b must not be empty.
func readSocket(fd int, b []byte) (int, error) { return socketCall(unix.SYS_READ, uintptr(fd), b) }

// writeSocket is equivalent to c.Write. sys is the raw connection of c, or nil if c is not an
// operating system socket.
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

// setSocketOption calls setsockopt(2) at the level SOL_SOCKET.
func setSocketOption(fd, option int, value int32) error {
	_, _, errno := unix.RawSyscall6(unix.SYS_SETSOCKOPT, uintptr(fd), unix.SOL_SOCKET, uintptr(option), uintptr(unsafe.Pointer(&value)), unsafe.Sizeof(value), 0)
	if errno != 0 {
		return errno
	}
	return nil
}
