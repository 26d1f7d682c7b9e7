package netif

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/internal/machine/netnstest"
)

// Watch reports, and Addresses reflects, an address that is added, changed and removed. The test
// runs in its own network namespace.
func TestWatch(t *testing.T) {
	if !netnstest.Inside(t) {
		return
	}
	ip := func(args ...string) { netnstest.IP(t, args...) }
	list := func() (out []string) {
		all, err := Addresses()
		require.NoError(t, err)
		for _, a := range all {
			out = append(out, a.IP.String())
		}
		return out
	}
	require.Empty(t, list())

	changed := make(chan struct{}, 64)
	f, err := subscribe()
	require.NoError(t, err)
	go listen(t.Context(), f, func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	})
	ip("link", "add", "wlan0", "type", "veth", "peer", "name", "far0")
	ip("link", "set", "far0", "up")
	ip("link", "set", "wlan0", "up")
	for _, addr := range []string{"10.77.0.5", "10.77.0.9"} {
		for len(changed) > 0 {
			<-changed
		}
		ip("addr", "add", addr+"/24", "dev", "wlan0")
		<-changed
		require.Equal(t, []string{addr}, list())
		ip("addr", "del", addr+"/24", "dev", "wlan0")
	}
	ip("addr", "add", "10.77.0.5/24", "dev", "wlan0")
	ip("link", "set", "far0", "down") // unplug the cable
	for len(list()) > 0 {
		<-changed
	}
}
