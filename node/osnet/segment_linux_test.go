package osnet

import (
	"fmt"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/pace"
)

// A limit at one end applies to both directions, so the other end may be an older build.
func TestEitherEndLimitsTheSegmentSize(t *testing.T) {
	for _, c := range []struct {
		name, listen, dial           string
		oldListener, oldDialer, want bool
	}{
		{name: "listener", listen: ":0", dial: "127.0.0.1", oldDialer: true, want: true},
		// 0.0.0.0 reaches this machine, but is not a loopback address.
		{name: "dialer", listen: "127.0.0.1:0", dial: "0.0.0.0", oldListener: true, want: true},
		{name: "loopback is exempt", listen: "127.0.0.1:0", dial: "127.0.0.1"},
	} {
		for _, n := range []OSNetwork{{}, {Unmarked: true}} {
			t.Run(fmt.Sprintf("%s, unmarked %t", c.name, n.Unmarked), func(t *testing.T) {
				var l net.Listener
				var out net.Conn
				var err error
				if c.oldListener {
					l, err = net.Listen("tcp", c.listen)
				} else {
					l, err = n.Listen(t.Context(), c.listen, pace.Bulk)
				}
				require.NoError(t, err)
				defer l.Close()
				if to := fmt.Sprint(c.dial, ":", l.Addr().(*net.TCPAddr).Port); c.oldDialer {
					out, err = net.Dial("tcp", to)
				} else {
					out, err = n.Dial(t.Context(), to, pace.Bulk)
				}
				require.NoError(t, err)
				defer out.Close()
				in, err := l.Accept()
				require.NoError(t, err)
				defer in.Close()
				for _, conn := range []net.Conn{out, in} {
					size := optionOf(t, conn, unix.IPPROTO_TCP, unix.TCP_MAXSEG)
					require.Equal(t, c.want, size <= 1220, "segments of %d bytes", size)
				}
			})
		}
	}
}

// Only recent kernels accept a segment size on a Multipath TCP listener.
func TestListenersUsePlainTCP(t *testing.T) {
	l, err := OSNetwork{}.Listen(t.Context(), "127.0.0.1:0", pace.Bulk)
	require.NoError(t, err)
	defer l.Close()
	require.Equal(t, unix.IPPROTO_TCP, optionOf(t, l.(markingListener).Listener, unix.SOL_SOCKET, unix.SO_PROTOCOL))
}
