//go:build linux

package machines

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestLabNAT checks the router that the tests of outbound-only members rely on.
func TestLabNAT(t *testing.T) {
	l := New(t)
	t.Parallel()
	yard := l.Switch()
	home := l.NAT(yard, "10.77.0.254/24")
	outside := l.Plain("outside").Plug(yard, "10.77.0.11/24").Gateway(home.Public)
	inside, neighbour := l.Plain("inside").Plug(yard, "10.77.0.12/24"), l.Plain("neighbour")
	home.Hide(neighbour)
	l.Boot(outside, inside, neighbour)
	for _, m := range []*Machine{outside, inside} {
		m.Start("busybox httpd -f -p 8080")
	}
	connect := func(from *Machine, to string) error {
		_, err := from.Try("timeout 1 bash -c ': </dev/tcp/" + to + "/8080'")
		return err
	}
	connects := func(from *Machine, to string) {
		t.Helper()
		l.Until(time.Minute, from.Name+" connects to "+to, func() error { return connect(from, to) })
	}
	connects(outside, inside.IP())

	home.Hide(inside)
	connects(inside, outside.IP())
	connects(neighbour, inside.IP())
	for _, address := range []string{inside.IP(), home.Public} {
		require.ErrorContains(t, connect(outside, address), "exit status 124", "%s must time out", address)
	}
	home.ForwardPorts(inside, "8080")
	connects(outside, home.Public)

	inside.Move(yard, "10.77.0.13/24", "")
	connects(outside, "10.77.0.13")
	inside.Run("ping -c 1 -s 1400 " + outside.IP())
	received, sent := inside.Card(0).Bytes()
	require.Greater(t, min(received, sent), int64(1400))
}
