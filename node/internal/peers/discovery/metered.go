package discovery

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/model"
)

// A MeteredMonitor marks the link as metered while the route to the swarm uses one of the named
// interfaces. Other services read the result from cluster.State.Metered.
type MeteredMonitor struct {
	Cluster   *cluster.State
	Discovery *Service
	History   *history.Log
	Network   model.Network
	// Names lists the metered interfaces. If it is empty, the MeteredMonitor does nothing.
	Names []string
	Log   *slog.Logger

	freeSince time.Time // since when no route uses a metered interface; zero if one does
}

// Run checks the routes whenever the machine's addresses change, and periodically, because routes can
// change by themselves.
func (m *MeteredMonitor) Run(ctx context.Context) error {
	if len(m.Names) == 0 {
		return nil
	}
	changed := make(chan struct{}, 1)
	var watch sync.WaitGroup
	defer watch.Wait()
	if mobile, ok := m.Network.(model.MobileNetwork); ok {
		watch.Go(func() { mobile.WatchAddresses(ctx, func() { async.Signal(changed) }) })
	}
	tick := time.NewTicker(m.Cluster.Timing.Report)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-tick.C:
		}
		m.Check()
	}
}

// Check updates cluster.State.Metered. The link becomes metered at once, but unmetered only after
// Timing.Pull, because each change makes the node leave or rejoin gossip. Check must not be called
// while Run is running.
func (m *MeteredMonitor) Check() {
	if len(m.Names) == 0 {
		return
	}
	routed := m.routedInterfaces()
	switch i := slices.IndexFunc(routed, func(name string) bool { return slices.Contains(m.Names, name) }); {
	case len(routed) == 0: // no network
		m.freeSince = time.Time{}
	case i >= 0:
		m.freeSince = time.Time{}
		m.set(true, "the link to the swarm is metered: it uses "+routed[i])
	case m.freeSince.IsZero():
		m.freeSince = time.Now()
	case time.Since(m.freeSince) >= m.Cluster.Timing.Pull:
		m.set(false, "the link to the swarm is no longer metered: it uses "+routed[0])
	}
}

func (m *MeteredMonitor) set(metered bool, text string) {
	if m.Cluster.Metered.Swap(metered) == metered {
		return
	}
	m.Log.Info(text)
	m.History.Record(model.Event{Kind: "metered", Text: text})
	m.History.NotifyChange()
}

// routedInterfaces returns the interfaces through which this machine reaches the swarm. A tunnel is
// assumed to follow the preferred default route, whose interface is listed in front of it.
func (m *MeteredMonitor) routedInterfaces() (names []string) {
	described, ok := m.Network.(model.InterfaceNetwork)
	if !ok {
		return nil
	}
	own, err := described.Interfaces()
	if err != nil {
		m.Log.Warn("cannot list the network interfaces", "err", err)
	}
	for _, to := range m.destinations() {
		if _, err := netip.ParseAddrPort(to); err != nil {
			continue // a host name, whose lookup may be slow
		}
		from, err := m.Network.Host(to)
		if err != nil {
			continue // no route
		}
		i := slices.IndexFunc(own, func(a model.Interface) bool { return a.Prefix.Addr().String() == from })
		if i < 0 {
			continue
		}
		if m.isTunnel(own[i]) {
			if under := slices.IndexFunc(own, func(a model.Interface) bool { return !m.isTunnel(a) }); under >= 0 {
				names = append(names, own[under].Name)
			}
		}
		names = append(names, own[i].Name)
	}
	return names
}

func (m *MeteredMonitor) isTunnel(i model.Interface) bool {
	return cmp.Or(m.Discovery.InterfaceKinds[i.Name], i.Kind) == model.InterfaceTunnel
}

// destinations returns the addresses that represent the swarm: those of the voters, which every member
// must reach, or else those in the invite.
func (m *MeteredMonitor) destinations() (addrs []string) {
	if v := m.Cluster.View(); v.Electorate != nil {
		for _, voter := range v.Electorate.Voters {
			if a, ok := m.Discovery.Book.Lookup(voter.Member); ok && voter.Member != v.Self {
				addrs = append(addrs, hostPort(a.Host, a.Control))
			}
		}
	}
	if len(addrs) == 0 {
		return m.Cluster.Membership.Addrs
	}
	return addrs
}
