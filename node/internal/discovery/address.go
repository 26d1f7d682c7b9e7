package discovery

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/network"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// loopbackHost is the address of a machine without a network. Such a machine still runs its
// installed programs and serves local users.
const loopbackHost = "127.0.0.1"

// addressDebounce is how long to wait for address changes to settle. A DHCP renewal can remove an
// address before it adds the same one again.
const addressDebounce = time.Second

// Self returns this node's own address. ok is false while the machine has no address that other
// members could reach.
func (ds *Service) Self(v *verified.View) (a join.Address, ok bool) {
	a = join.Address{
		Member: v.Self, Host: loopbackHost, Gossip: uint16(network.PortOf(ds.Ports.Streams.Addr())),
		Bulk: uint16(network.PortOf(ds.RPC.Bulk.Addr())), Control: uint16(network.PortOf(ds.RPC.Control.Addr())),
	}
	if host := ds.host.Load(); host != nil {
		a.Host = *host
		return a, true
	}
	return a, false
}

// fixedHost returns the address that the configuration sets, or "".
func (ds *Service) fixedHost() string {
	if ds.Advertise != "" {
		return ds.Advertise
	}
	if host, _, err := net.SplitHostPort(ds.Ports.Streams.Addr().String()); err == nil {
		if ip := net.ParseIP(host); ip != nil && !ip.IsUnspecified() {
			return host
		}
	}
	return ""
}

// updateHost selects the address at which other members reach this node, and reports whether it has
// changed.
func (ds *Service) updateHost() bool {
	host := ds.fixedHost()
	if host == "" {
		old, _ := netip.ParseAddr(ds.Host())
		own, seen := ds.ownAddresses(), ds.connectionsByAddress()
		if seen[old] > 0 && slices.Contains(own, old) { // skip the route lookups, which cost a socket each
			return false
		}
		if at := chooseAddress(old, own, seen, ds.routesByAddress()); at.IsValid() {
			host = at.String()
		}
	}
	if host == "" || host == ds.Host() {
		return false // without an address, keep the last one: it may return
	}
	ds.host.Store(&host)
	return true
}

func (ds *Service) Host() string {
	if host := ds.host.Load(); host != nil {
		return *host
	}
	return ""
}

// chooseAddress selects the address to advertise. The list own holds this machine's addresses, most
// likely to be reachable first. For each local address, the map seen counts the members that are
// connected to that address. The map routed counts the routes to known members that use the address
// as their source.
//
// If any address has a count in the map seen, that map decides. Otherwise the map routed decides.
// The old address is kept if it has a nonzero count in the deciding map, or if no address has a
// count in either map. Otherwise the address with the highest count is selected. If there is no
// address, chooseAddress returns the zero Addr.
func chooseAddress(old netip.Addr, own []netip.Addr, seen, routed map[netip.Addr]int) netip.Addr {
	candidates := slices.Clone(own)
	if lo := netip.MustParseAddr(loopbackHost); seen[lo]+routed[lo] > 0 { // there are members on this machine
		candidates = append(candidates, lo)
	}
	if i := slices.Index(candidates, old); i > 0 {
		candidates = slices.Insert(slices.Delete(candidates, i, i+1), 0, old)
	}
	for _, known := range []map[netip.Addr]int{seen, routed} {
		best := netip.Addr{}
		for _, a := range candidates {
			if a == old && known[a] > 0 {
				return a
			}
			if known[a] > known[best] {
				best = a
			}
		}
		if best.IsValid() {
			return best
		}
	}
	if len(candidates) == 0 {
		return netip.Addr{}
	}
	return candidates[0]
}

// ownAddresses returns this machine's addresses, or nil if the network cannot list them.
func (ds *Service) ownAddresses() []netip.Addr {
	m, ok := ds.Network.(network.MobileNetwork)
	if !ok {
		return nil
	}
	own, err := m.Addresses()
	if err != nil {
		ds.Log.Warn("this machine's addresses are not known", "err", err)
	}
	return own
}

// connectionsByAddress counts the connected members by the local address of their connections.
func (ds *Service) connectionsByAddress() map[netip.Addr]int {
	out := ds.RPC.Bulk.Ends()
	for a, count := range ds.RPC.Control.Ends() {
		out[a] += count
	}
	return out
}

// maxRoutes limits the number of route lookups.
const maxRoutes = 32

// routesByAddress looks up the route to each known address of the members and of the operator's
// node. It returns the number of these routes for each local source address.
func (ds *Service) routesByAddress() map[netip.Addr]int {
	to := slices.Clone(ds.Cluster.Membership.Addrs)
	for _, a := range ds.Book.upTo(maxRoutes) {
		to = append(to, net.JoinHostPort(a.Host, strconv.Itoa(int(a.Bulk))))
	}
	out := map[netip.Addr]int{}
	for _, addr := range to[:min(len(to), maxRoutes)] {
		if _, err := netip.ParseAddrPort(addr); err != nil {
			continue // a host name, whose lookup may be slow
		}
		if host, err := ds.Network.Host(addr); err == nil {
			if at, err := netip.ParseAddr(host); err == nil {
				out[at.Unmap()]++
			}
		}
	}
	return out
}

// maxInviteAddresses limits the addresses in an invite. Each unreachable address delays a joining
// robot by a few seconds.
const maxInviteAddresses = 6

// InviteAddresses returns the addresses at which robots can reach this node to join: the advertised
// address first, then those of its other interfaces.
func (ds *Service) InviteAddresses(v *verified.View) []string {
	self, ok := ds.Self(v)
	if !ok {
		return nil
	}
	hosts := []string{self.Host}
	if ds.fixedHost() == "" {
		for _, a := range ds.ownAddresses() {
			if !slices.Contains(hosts, a.String()) {
				hosts = append(hosts, a.String())
			}
		}
	}
	var out []string
	for _, h := range hosts[:min(len(hosts), maxInviteAddresses)] {
		out = append(out, net.JoinHostPort(h, strconv.Itoa(int(self.Bulk))))
	}
	return out
}

// WatchInterfaces wakes AnnounceAddress when the machine's addresses change.
func (ds *Service) WatchInterfaces(ctx context.Context) error {
	if m, ok := ds.Network.(network.MobileNetwork); ok && ds.fixedHost() == "" {
		m.WatchAddresses(ctx, ds.RecheckAddress)
	}
	return nil
}

// RecheckAddress makes AnnounceAddress check whether this node's address has changed.
func (ds *Service) RecheckAddress() { async.Signal(ds.recheck) }

// AnnounceAddress announces each change of this node's address in gossip, and closes the
// connections of addresses that the machine has lost.
func (ds *Service) AnnounceAddress(ctx context.Context) error {
	tick := time.NewTicker(ds.Cluster.Timing.Pull) // incoming connections may reveal a better address
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-ds.recheck:
			if !async.Sleep(ctx, addressDebounce) {
				return nil
			}
		}
		ds.closeStaleConnections()
		if !ds.updateHost() {
			continue
		}
		self, _ := ds.Self(ds.Cluster.View())
		ds.Log.Info("others reach this node at another address now", "addr", self.Host)
		ds.History.Record(model.Event{Kind: "address", Text: "others reach this machine at " + self.Host + " now"})
		if err := ds.Cluster.Gossip.Move(net.JoinHostPort(self.Host, strconv.Itoa(int(self.Gossip)))); err != nil {
			ds.Log.Warn("the others are not told of the new address", "err", err)
		}
		ds.History.NotifyChange()
	}
}

// closeStaleConnections closes the connections whose local address this machine has lost. If the
// machine has no address at all, the connections stay open, because the link may return with the
// same address.
func (ds *Service) closeStaleConnections() {
	own := ds.ownAddresses()
	if len(own) == 0 {
		return
	}
	gone := func(a netip.Addr) bool { return !a.IsLoopback() && !slices.Contains(own, a) }
	ds.RPC.Bulk.Sever(gone)
	ds.RPC.Control.Sever(gone)
}
