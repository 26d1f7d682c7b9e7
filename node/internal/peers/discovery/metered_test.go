package discovery

import (
	"context"
	"errors"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

const wifi, lte, tunnel, voter = "10.0.0.7", "100.64.0.9", "10.9.0.7", "10.0.0.1"

// machine has one route, which leads to the voter.
type routedMachine struct {
	model.Network
	source atomic.Value // the local address of the route, or ""
	field  atomic.Bool  // Wi-Fi is down
}

func (m *routedMachine) Interfaces() ([]model.Interface, error) {
	all := []model.Interface{
		{Name: "wlan0", Prefix: netip.MustParsePrefix(wifi + "/24")},
		{Name: "wwan0", Prefix: netip.MustParsePrefix(lte + "/30")},
		{Name: "wg0", Prefix: netip.MustParsePrefix(tunnel + "/24")},
	}
	if m.field.Load() {
		return all[1:], nil
	}
	return all, nil
}

func (m *routedMachine) Host(addr string) (string, error) {
	if from := m.source.Load().(string); from != "" && addr == voter+":7948" {
		return from, nil
	}
	return "", errors.New("network is unreachable")
}

func TestTheLinkIsMeteredWhileTheRouteUsesAListedInterface(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, net := clustertest.State(t, clustertest.FourVoters(5)), &routedMachine{}
		m := &MeteredMonitor{
			Cluster: c, Discovery: &Service{Book: &AddressBook{}}, History: clustertest.History(t),
			Network: net, Names: []string{"wwan0"}, Log: clustertest.Log,
		}
		m.Discovery.InterfaceKinds = map[string]model.InterfaceKind{"wg0": model.InterfaceTunnel}
		m.Discovery.Book.Learn(join.Address{Member: 1, Host: voter, Bulk: 7947, Control: 7948}, false)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		net.source.Store(wifi)
		go func() { done <- m.Run(ctx) }()
		meteredAfter := func(source string, d time.Duration) bool {
			net.source.Store(source)
			time.Sleep(d)
			synctest.Wait()
			return c.Metered.Load()
		}

		require.False(t, meteredAfter(wifi, time.Minute), "the modem is up, but carries no route to the swarm")
		changed := m.History.Changed()
		require.True(t, meteredAfter(lte, c.Timing.Report))
		<-changed
		require.True(t, meteredAfter(wifi, c.Timing.Pull/2), "a short contact with the dock changes nothing")
		require.True(t, meteredAfter("", time.Hour), "neither does the loss of all links")
		require.True(t, meteredAfter(wifi, c.Timing.Pull/2))
		require.False(t, meteredAfter(wifi, c.Timing.Pull))
		require.False(t, meteredAfter(tunnel, time.Minute))
		net.field.Store(true)
		require.True(t, meteredAfter(tunnel, c.Timing.Report), "the tunnel now uses the modem")
		cancel()
		require.NoError(t, <-done)
	})
}
