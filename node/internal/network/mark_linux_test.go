package network

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/pace"
)

// markOf is what the kernel writes into a socket's packets.
func markOf(t *testing.T, c any, level, option int) (dscp int) {
	return optionOf(t, c, level, option) >> 2
}

func optionOf(t *testing.T, c any, level, option int) (value int) {
	raw, err := c.(interface {
		SyscallConn() (syscall.RawConn, error)
	}).SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(fd uintptr) {
		value, err = unix.GetsockoptInt(int(fd), level, option)
		require.NoError(t, err)
	}))
	return value
}

// The node asks for itself whether a peer is there: the kernel does not, at either end.
func TestTheKernelSendsNoKeepAlives(t *testing.T) {
	l, err := OSNetwork{}.Listen(t.Context(), "127.0.0.1:0", pace.Control)
	require.NoError(t, err)
	defer l.Close()
	out, err := OSNetwork{}.Dial(t.Context(), l.Addr().String(), pace.Control)
	require.NoError(t, err)
	defer out.Close()
	in, err := l.Accept()
	require.NoError(t, err)
	defer in.Close()
	require.Zero(t, optionOf(t, out, unix.SOL_SOCKET, unix.SO_KEEPALIVE), "dialed")
	require.Zero(t, optionOf(t, in, unix.SOL_SOCKET, unix.SO_KEEPALIVE), "accepted")
}

// Each packet says of which class it is, also those of streams that were accepted.
func TestPacketsAreMarked(t *testing.T) {
	n := OSNetwork{}
	for class, want := range map[pace.Class]int{pace.Control: dscpControl, pace.Bulk: dscpBulk} {
		for addr, option := range map[string][2]int{
			"127.0.0.1:0": {unix.IPPROTO_IP, unix.IP_TOS},
			"[::1]:0":     {unix.IPPROTO_IPV6, unix.IPV6_TCLASS},
			":0":          {unix.IPPROTO_IP, unix.IP_TOS}, // for both versions: dialed by the older
		} {
			l, err := n.Listen(t.Context(), addr, class)
			if err != nil && addr == "[::1]:0" {
				t.Logf("no IPv6 here: %v", err)
				continue
			}
			require.NoError(t, err)
			to := l.Addr().String()
			if addr == ":0" {
				_, port, err := net.SplitHostPort(to)
				require.NoError(t, err)
				to = "127.0.0.1:" + port
			}
			out, err := n.Dial(t.Context(), to, class)
			require.NoError(t, err)
			in, err := l.Accept()
			require.NoError(t, err)
			require.Equal(t, want, markOf(t, out, option[0], option[1]), "%s %s, dialed", class, addr)
			require.Equal(t, want, markOf(t, in, option[0], option[1]), "%s %s, accepted", class, addr)
			require.NoError(t, out.Close())
			require.NoError(t, in.Close())
			require.NoError(t, l.Close())
		}
		p, err := n.ListenPacket(t.Context(), "127.0.0.1:0", class)
		require.NoError(t, err)
		require.Equal(t, want, markOf(t, p, unix.IPPROTO_IP, unix.IP_TOS), "%s, packets", class)
		require.NoError(t, p.Close())
	}
}

// Where the classes are switched off, packets are like anybody else's.
func TestPacketsAreUnmarked(t *testing.T) {
	n := OSNetwork{Unmarked: true}
	l, err := n.Listen(t.Context(), "127.0.0.1:0", pace.Control)
	require.NoError(t, err)
	defer l.Close()
	out, err := n.Dial(t.Context(), l.Addr().String(), pace.Control)
	require.NoError(t, err)
	defer out.Close()
	in, err := l.Accept()
	require.NoError(t, err)
	defer in.Close()
	require.Zero(t, markOf(t, out, unix.IPPROTO_IP, unix.IP_TOS))
	require.Zero(t, markOf(t, in, unix.IPPROTO_IP, unix.IP_TOS))
}
