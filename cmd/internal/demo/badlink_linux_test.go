package demo

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Over links with delay and loss, TCP delivers all data and UDP a part of it.
func TestEmulatedLinkDelaysAndLosesPackets(t *testing.T) {
	if !inNamespace() {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestEmulatedLinkDelaysAndLosesPackets$", "-test.v")
		cmd.Env = append(os.Environ(), parentNetnsEnv+"="+currentNetns())
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
		if os.Geteuid() != 0 {
			t.Skip("only root can be sure to get a network namespace")
		}
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState == nil {
			t.Skipf("this system gives no network namespace: %v", err)
		}
		require.NoError(t, err, string(out))
		return
	}
	for _, from := range []string{"", "1", currentNetns()} {
		t.Setenv(parentNetnsEnv, from)
		require.False(t, inNamespace(), "the network that somebody is in already is the machine's: %q", from)
	}
	t.Setenv(parentNetnsEnv, "net:[1]")
	const delay = 30 * time.Millisecond
	require.NoError(t, openBadLink(t.Context(), 3, badLink{Delay: delay, Loss: 0.2}))

	l, err := net.Listen("tcp", listenAddr(2)+":0")
	require.NoError(t, err)
	go func() {
		c, err := l.Accept()
		if err == nil {
			_, _ = fmt.Fprintf(c, "hello %s", c.RemoteAddr().(*net.TCPAddr).IP)
			_ = c.Close()
		}
	}()
	began := time.Now()
	c, err := net.Dial("tcp", net.JoinHostPort(advertisedAddr(2), strconv.Itoa(l.Addr().(*net.TCPAddr).Port)))
	require.NoError(t, err)
	text := make([]byte, 100)
	n, err := c.Read(text)
	require.NoError(t, err)
	require.Equal(t, "hello "+advertisedAddr(1), string(text[:n]))
	require.GreaterOrEqual(t, time.Since(began), 2*delay)

	in, err := net.ListenPacket("udp", listenAddr(3)+":0")
	require.NoError(t, err)
	out, err := net.Dial("udp", net.JoinHostPort(advertisedAddr(3), strconv.Itoa(in.LocalAddr().(*net.UDPAddr).Port)))
	require.NoError(t, err)
	const sent = 400
	for range sent {
		_, err := out.Write([]byte("x"))
		require.NoError(t, err)
	}
	came := 0
	for ; came <= sent; came++ {
		require.NoError(t, in.SetReadDeadline(time.Now().Add(10*delay)))
		if _, _, err := in.ReadFrom(text); err != nil {
			break
		}
	}
	require.InDelta(t, 0.8*sent, came, 0.15*sent)
}
