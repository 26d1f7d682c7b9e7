package dnssd

import (
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/node/internal/machine/netnstest"
)

// On a network without a default route, such as ad-hoc Wi-Fi, Find returns an advertised member of
// its swarm at its current address, also after the address has changed.
func TestFind(t *testing.T) {
	slowtest.Skip(t)
	if !netnstest.Inside(t) {
		return
	}
	netnstest.IP(t, "link", "add", "wlan0", "type", "veth", "peer", "name", "far0")
	netnstest.IP(t, "link", "set", "far0", "up")
	netnstest.IP(t, "link", "set", "wlan0", "up")
	changed := make(chan struct{})
	ctx, cancel := context.WithCancel(t.Context())
	shown := make(chan struct{})
	go func() {
		defer close(shown)
		Advertise(ctx, "r07.orchard.abc", Neighbour{Swarm: "orchard.abc", Bulk: 7947, Gossip: 7946}, changed, slog.New(slog.DiscardHandler))
	}()
	for _, addr := range []string{"10.77.0.5/24", "10.9.9.9/24", "fd77::5/64"} {
		netnstest.IP(t, "addr", "flush", "dev", "wlan0", "scope", "global")
		if addr[0] == 'f' {
			netnstest.IP(t, "addr", "add", addr, "dev", "wlan0", "nodad")
		} else {
			netnstest.IP(t, "addr", "add", addr, "dev", "wlan0")
		}
		changed <- struct{}{}
		var found []Neighbour
		for len(found) == 0 { // the responder is restarting
			var err error
			found, err = Find(t.Context(), "orchard.abc")
			require.NoError(t, err)
		}
		require.Len(t, found, 1)
		require.Contains(t, addr, found[0].Host.String()+"/")
		require.Equal(t, uint16(7947), found[0].Bulk)
		require.Equal(t, uint16(7946), found[0].Gossip)
	}
	found, err := Find(t.Context(), "another.swarm")
	require.NoError(t, err)
	require.Empty(t, found)
	cancel()
	<-shown
}

// Without a network, Find returns no members and no error.
func TestNoNetwork(t *testing.T) {
	if !netnstest.Inside(t) {
		return
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	Advertise(ctx, "r07", Neighbour{Swarm: "orchard", Bulk: 1, Gossip: 2}, nil, slog.New(slog.DiscardHandler))
	found, err := Find(t.Context(), "orchard")
	require.NoError(t, err)
	require.Empty(t, found)
}
