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
	// packetBytes is the approximate payload of one packet. Raising the low-water mark by less than
	// this saves no wake-up.
	packetBytes = 1400
	// lowWaterParts limits the low-water mark to 1/lowWaterParts of the socket buffer. Packet
	// metadata also uses the buffer, and kernels before 5.12 keep waiting for the mark even when
	// the buffer is full.
	lowWaterParts = 4
	// minSocketBuffer is the smallest receive buffer for which a low-water mark is used. All Linux
	// defaults are larger. A smaller buffer overflows while its reader sleeps, and the dropped
	// packets are retransmitted much later.
	minSocketBuffer = 64 << 10
	// maxLowWater is the limit of the low-water mark on kernels that grow the buffer for it. A mark
	// above bufferBytes is used only on links that deliver that much within quickTime, because the
	// peer appears silent while the reader sleeps.
	maxLowWater = 192 << 10
	quickTime   = 500 * time.Millisecond
)

// wakesWhenFull reports whether the kernel is Linux 5.12 or later. Such a kernel grows the socket
// buffer to fit the low-water mark. It also wakes the reader when the buffer is full, or when the
// buffered data already satisfies a new mark.
var wakesWhenFull = sync.OnceValue(func() bool {
	var u unix.Utsname
	var major, minor int
	if unix.Uname(&u) != nil {
		return false
	}
	_, err := fmt.Sscanf(unix.ByteSliceToString(u.Release[:]), "%d.%d", &major, &minor)
	return err == nil && (major > 5 || major == 5 && minor >= 12)
})

// A lowWater manages the receive low-water mark of a socket (SO_RCVLOWAT): the number of buffered
// bytes at which the kernel wakes the reader. The end of the connection always wakes the reader.
// Only the reader may use a lowWater.
type lowWater struct {
	limit int       // highest allowed mark; 0 leaves the socket's default unchanged
	mark  int       // the mark last set; 0 means the default, which is 1
	since time.Time // when mark was set
	quick bool      // the last high mark was reached within quickTime
}

// newLowWater determines the highest safe receive low-water mark (SO_RCVLOWAT) for a socket. It
// enables low-water marks only for plain TCP. For other protocols, including Multipath TCP, some
// kernels can leave the reader waiting forever.
func newLowWater(sys syscall.RawConn) (l lowWater) {
	// After an error, limit stays 0 and every packet wakes the reader.
	_ = sys.Control(func(fd uintptr) {
		protocol, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_PROTOCOL)
		if err != nil || protocol != unix.IPPROTO_TCP {
			return
		}
		buffer, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF)
		if err == nil && buffer >= minSocketBuffer {
			l.limit = buffer / lowWaterParts
			if wakesWhenFull() {
				l.limit = max(l.limit, maxLowWater)
			}
		}
	})
	return l
}

// await sets the low-water mark so that the kernel wakes the reader once the given number of bytes
// is buffered. The kernel may also wake the reader earlier. If the result named again is true, the
// caller must retry the read before sleeping, because the kernel does not wake a reader for data
// that is already buffered.
func (l *lowWater) await(fd, bytes int) (again bool, err error) {
	want, is := max(1, min(bytes, l.limit)), max(1, l.mark)
	if is > maxRecordBytes {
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
		l.limit = 0 // harmless: the reader only wakes up more often
		return false, nil
	}
	return false, os.NewSyscallError("setsockopt", err)
}

// received returns how many bytes the kernel has received on a connection, including unread bytes.
// It returns 0 if that is unknown.
func received(sys syscall.RawConn) (n int64) {
	// An error means that the connection is closed.
	_ = sys.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			n = int64(info.Bytes_received)
		}
	})
	return n
}
