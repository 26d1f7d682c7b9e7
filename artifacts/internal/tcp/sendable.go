//go:build linux || darwin

package tcp

import (
	"os"

	"golang.org/x/sys/unix"
)

// lowWaterFactor compensates for Linux, which reports a socket as writable only when the unsent
// data is below half of TCP_NOTSENT_LOWAT.
const lowWaterFactor = 2

func (s osSocket) AwaitSendable(bytes int) error {
	err := s.control(func(fd int) error {
		return os.NewSyscallError("setsockopt", unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, lowWaterFactor*bytes))
	})
	if err != nil {
		return err
	}
	// A write would not block here, because Linux appends to its last packet buffer whatever the mark is.
	return s.raw.Write(func(fd uintptr) bool {
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, 0)
		return ready > 0 || err != nil // after an interrupted poll, sending early is harmless
	})
}
