//go:build !linux

package p2p

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

func readSocket(fd int, b []byte) (int, error) { return unix.Read(fd, b) }

func writeSocket(c net.Conn, _ syscall.RawConn, b []byte) (int, error) { return c.Write(b) }
