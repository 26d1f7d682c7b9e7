package linkemu

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// plug attaches a port in a new network namespace, and returns a UDP socket at 10.0.0.(port+1).
// It leaves the calling goroutine in that namespace; its thread ends with the test.
func plug(t *testing.T, s *Switch, port int) *net.UDPConn {
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Skipf("this system allows no network namespace: %v", err)
	}
	require.NoError(t, s.Attach(port, "tap"))
	ip(t, fmt.Sprintf("addr add 10.0.0.%d/24 dev tap\nlink set tap up", port+1))
	c, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(10, 0, 0, byte(port+1))})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

func ip(t *testing.T, commands string) {
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(commands + "\n")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestSwitch(t *testing.T) {
	if _, err := exec.LookPath("ip"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and the command ip (package iproute2)")
	}
	if _, err := os.Stat("/dev/net/tun"); err != nil {
		t.Skipf("this system has no tap devices: %v", err)
	}
	s := NewSwitch(1)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	result := make(chan error, 1)
	go func() { result <- s.Run(ctx) }()
	const delay = 30 * time.Millisecond
	require.NoError(t, s.SetLink(Link{Delay: delay}))
	require.Error(t, s.SetLink(Link{Loss: 2}))
	require.ErrorContains(t, s.Attach(MaxPorts, "tap"), "ports are 0 to")

	exchange := func(from, to *net.UDPConn) {
		sent := time.Now()
		_, err := from.WriteTo([]byte("hello"), to.LocalAddr())
		require.NoError(t, err)
		require.NoError(t, to.SetReadDeadline(time.Now().Add(time.Minute)))
		data := make([]byte, 100)
		n, err := to.Read(data)
		require.NoError(t, err)
		require.Equal(t, "hello", string(data[:n]))
		require.GreaterOrEqual(t, time.Since(sent), delay)
	}
	a, b := plug(t, s, 0), plug(t, s, 1)
	exchange(a, b)
	exchange(b, a)

	// A machine that reboots deletes its device and attaches a new one to the same port.
	ip(t, "link del tap")
	exchange(plug(t, s, 1), a)

	stop()
	require.NoError(t, <-result)
	require.ErrorIs(t, s.SetLink(Link{}), ErrStopped)
}
