package p2p

import (
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// packetBytes is what one packet brings, about. A mark that would be off by less
	// spares no wake-up.
	packetBytes = 1400
	// lowWaterParts is how many times the mark fits into the socket's buffer at least. What
	// packets are kept in takes room as well, and kernels before 5.12 wait for the mark
	// though the buffer is full.
	lowWaterParts = 4
	// leastBuffer is below what any Linux gives a socket by itself. One that somebody has made
	// smaller overflows when its reader sleeps, and what is lost comes again much later.
	leastBuffer = 64 << 10
	// highMark is the highest mark. Above bufferBytes it is for links that bring so much within
	// quickTime: while the reader sleeps, the peer seems silent to whoever waits for it.
	highMark  = 192 << 10
	quickTime = 500 * time.Millisecond
)

// wakesWhenFull reports whether this is Linux 5.12 or later, which makes room for the mark, and wakes
// the reader of a socket that has none left, or has what a new mark asks for.
var wakesWhenFull = sync.OnceValue(func() bool {
	var u unix.Utsname
	var major, minor int
	if unix.Uname(&u) != nil {
		return false
	}
	_, err := fmt.Sscanf(unix.ByteSliceToString(u.Release[:]), "%d.%d", &major, &minor)
	return err == nil && (major > 5 || major == 5 && minor >= 12)
})

// A lowWater is from how many bytes on the kernel wakes the reader of a socket
// (SO_RCVLOWAT). An end of the connection wakes it at once. The reader owns it.
type lowWater struct {
	most  int       // what the mark may be; 0 is a socket that keeps its own
	mark  int       // what the kernel was told; 0 is nothing yet, which is 1
	since time.Time // when it was told
	quick bool      // the last high mark was reached within quickTime
}

// newLowWater looks at a socket. Only TCP's own marks are used: of the others, Multipath
// TCP among them, not every kernel keeps the promise that nothing is waited for in vain.
func newLowWater(sys syscall.RawConn) (l lowWater) {
	// An error leaves most at 0, and the reader is woken by each packet.
	_ = sys.Control(func(fd uintptr) {
		protocol, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_PROTOCOL)
		if err != nil || protocol != unix.IPPROTO_TCP {
			return
		}
		buffer, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF)
		if err == nil && buffer >= leastBuffer {
			l.most = buffer / lowWaterParts
			if wakesWhenFull() {
				l.most = max(l.most, highMark)
			}
		}
	})
	return l
}

// await has the kernel wake the reader when so many bytes are there; it may do so sooner.
// again says that some may be there already, of which the kernel would tell nothing.
func (l *lowWater) await(fd, bytes int) (again bool, err error) {
	want, is := max(1, min(bytes, l.most)), max(1, l.mark)
	if is > recordMost {
		l.quick = time.Since(l.since) < quickTime
	}
	if !l.quick {
		want = min(want, bufferBytes)
	}
	if is <= want && want-is < packetBytes {
		return false, nil
	}
	err = setSocketOption(fd, unix.SO_RCVLOWAT, int32(want))
	switch {
	case err == nil:
		l.mark, l.since = want, time.Now()
		return want < is && !wakesWhenFull(), nil
	case want > is:
		l.most = 0 // the reader is woken more often, and that is all
		return false, nil
	}
	return false, os.NewSyscallError("setsockopt", err)
}

// received is how many bytes have come over a connection, with those that nobody has read
// yet, or 0 if the kernel does not say.
func received(sys syscall.RawConn) (n int64) {
	// An error is a connection that has ended.
	_ = sys.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			n = int64(info.Bytes_received)
		}
	})
	return n
}
