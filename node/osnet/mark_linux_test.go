package osnet

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/pace"
)

// markOf returns the DSCP of a socket.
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

// TCP keep-alives are off at both ends, because the node detects dead peers itself.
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

// Every socket has the DSCP of its traffic class, including accepted connections.
func TestPacketsAreMarked(t *testing.T) {
	n := OSNetwork{}
	for class, want := range map[pace.Class]int{pace.Control: dscpControl, pace.Bulk: dscpBulk} {
		for addr, option := range map[string][2]int{
			"127.0.0.1:0": {unix.IPPROTO_IP, unix.IP_TOS},
			"[::1]:0":     {unix.IPPROTO_IPV6, unix.IPV6_TCLASS},
			":0":          {unix.IPPROTO_IP, unix.IP_TOS}, // dual-stack listener, dialed over IPv4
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

// With Unmarked, sockets have no DSCP.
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
