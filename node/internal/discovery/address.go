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

// loopbackHost is where a machine without a network reaches itself: what is installed runs,
// and people on it are answered.
const loopbackHost = "127.0.0.1"

// addressDebounce is how long a change of addresses may take: a renewed lease takes the
// old address away before the same one comes back.
const addressDebounce = time.Second

// Self is this node's own address; ok is false while the machine has none that others
// could reach.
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

// fixedHost is the address that the configuration names, or empty.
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

// locate finds the address that others reach this node at, and reports whether it is
// another one than before.
func (ds *Service) locate() bool {
	host := ds.fixedHost()
	if host == "" {
		old, _ := netip.ParseAddr(ds.Host())
		own, seen := ds.ownAddresses(), ds.seenAt()
		if seen[old] > 0 && slices.Contains(own, old) { // routes need not be asked, a socket for each
			return false
		}
		if at := chooseAddress(old, own, seen, ds.routedBy()); at.IsValid() {
			host = at.String()
		}
	}
	if host == "" || host == ds.Host() {
		return false // without any the last one stays: it may come back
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

// chooseAddress picks one of this machine's own addresses, which come likeliest first.
// That counts at which members are connected (seen), and else that by which the way
// leads to those whose address is known (routed); the old one stays where others are not
// better. It returns the zero Addr if there is none.
func chooseAddress(old netip.Addr, own []netip.Addr, seen, routed map[netip.Addr]int) netip.Addr {
	candidates := slices.Clone(own)
	if lo := netip.MustParseAddr(loopbackHost); seen[lo]+routed[lo] > 0 { // members on this very machine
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

// ownAddresses are this machine's, if the network tells.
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

// seenAt counts members by the address of this machine that they are connected to.
func (ds *Service) seenAt() map[netip.Addr]int {
	out := ds.RPC.Bulk.Ends()
	for a, count := range ds.RPC.Control.Ends() {
		out[a] += count
	}
	return out
}

// maxRoutes bounds for how many members the way is asked for.
const maxRoutes = 32

// routedBy counts known members, and the places where the operator's node was, by the
// address of this machine from which the way leads there.
func (ds *Service) routedBy() map[netip.Addr]int {
	to := slices.Clone(ds.Cluster.Membership.Addrs)
	for _, a := range ds.Book.upTo(maxRoutes) {
		to = append(to, net.JoinHostPort(a.Host, strconv.Itoa(int(a.Bulk))))
	}
	out := map[netip.Addr]int{}
	for _, addr := range to[:min(len(to), maxRoutes)] {
		if _, err := netip.ParseAddrPort(addr); err != nil {
			continue // a name: to look it up may take long
		}
		if host, err := ds.Network.Host(addr); err == nil {
			if at, err := netip.ParseAddr(host); err == nil {
				out[at.Unmap()]++
			}
		}
	}
	return out
}

// maxInviteAddresses bounds the addresses of an invite: each that nobody answers at
// costs a robot that joins some seconds.
const maxInviteAddresses = 6

// InviteAddresses are where robots may reach this node to join: first where others do,
// then by its other cards.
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

// WatchInterfaces wakes keepAddress when the machine's addresses change.
func (ds *Service) WatchInterfaces(ctx context.Context) error {
	if m, ok := ds.Network.(network.MobileNetwork); ok && ds.fixedHost() == "" {
		m.WatchAddresses(ctx, ds.RecheckAddress)
	}
	return nil
}

// RecheckAddress has keepAddress look whether others reach this node elsewhere.
func (ds *Service) RecheckAddress() { async.Signal(ds.recheck) }

// AnnounceAddress tells the others when they reach this node at another address, and closes
// connections that ended at one which has gone.
func (ds *Service) AnnounceAddress(ctx context.Context) error {
	tick := time.NewTicker(ds.Cluster.Timing.Pull) // who comes by another way than was thought shows it
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-ds.recheck:
			select {
			case <-time.After(addressDebounce):
			case <-ctx.Done():
				return nil
			}
		}
		ds.closeStaleConnections()
		if !ds.locate() {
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

// closeStaleConnections closes connections that end at an address which this machine no longer has.
// Without any address they are left alone: the link may come back with the same one.
func (ds *Service) closeStaleConnections() {
	own := ds.ownAddresses()
	if len(own) == 0 {
		return
	}
	gone := func(a netip.Addr) bool { return !a.IsLoopback() && !slices.Contains(own, a) }
	ds.RPC.Bulk.Sever(gone)
	ds.RPC.Control.Sever(gone)
}
