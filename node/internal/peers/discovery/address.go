package discovery

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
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
	host := ds.Host()
	return join.Address{
		Member: v.Self, Host: cmp.Or(host, loopbackHost), Gossip: uint16(network.PortOf(ds.Ports.Streams.Addr())),
		Bulk: uint16(network.PortOf(ds.RPC.Bulk.Addr())), Control: uint16(network.PortOf(ds.RPC.Control.Addr())),
	}, host != ""
}

// fixedHost returns the address that the configuration sets, or "".
func (ds *Service) fixedHost() string {
	if ds.Advertise != "" {
		return ds.Advertise
	}
	if ip := ds.boundAddress(); ip.IsValid() {
		return ip.String()
	}
	return ""
}

// boundAddress returns the address on which the node listens, or the zero Addr for all addresses.
func (ds *Service) boundAddress() netip.Addr {
	if at, err := netip.ParseAddrPort(ds.Ports.Streams.Addr().String()); err == nil && !at.Addr().IsUnspecified() && at.Addr().Zone() == "" {
		return at.Addr()
	}
	return netip.Addr{}
}

// majorityHoldPulls is for how many intervals of Timing.Pull another working network must have most
// members before the node moves to it.
const majorityHoldPulls = 4

// updateHost selects the address at which other members reach this node, and reports whether it has
// changed.
func (ds *Service) updateHost() bool {
	connected := ds.RPC.Bulk.Ends()
	for a, count := range ds.RPC.Control.Ends() {
		connected[a] = max(connected[a], count)
	}
	ds.Paths.refresh(ds.boundAddress())
	host, tunnel := ds.fixedHost(), ds.Paths.survey(connected)
	if host == "" {
		if at := ds.selector.observe(time.Now(), majorityHoldPulls*ds.Cluster.Timing.Pull, ds.gatherEvidence(connected, tunnel)); at.IsValid() {
			host = at.String()
		}
		ds.confirmed.Store(ds.selector.confirmed)
	}
	if host == "" || host == ds.Host() {
		return false
	}
	ds.host.Store(&host)
	return true
}

// gatherEvidence collects the input of the selector.
func (ds *Service) gatherEvidence(connected map[netip.Addr]int, tunnel tunnelUse) *evidence {
	e := &evidence{own: ds.ownAddresses(), connected: connected, tunnel: tunnel}
	if at := ds.selector.current; len(e.connected) == 1 && e.connected[at] > 0 && slices.Contains(e.own, at) {
		return e // the usual case; skip the route lookups, which cost a socket each
	}
	var alive []string
	if g := ds.Cluster.Gossip; g != nil {
		for _, m := range g.Members() {
			if m.State == gossip.Alive && m.Index != ds.Cluster.View().Self && len(alive) < maxRoutes {
				alive = append(alive, m.Addr())
			}
		}
	}
	e.alive = ds.routesByAddress(alive)
	if e.routed = ds.routesByAddress(ds.reached.recent()); len(e.routed) == 0 {
		e.routed = e.alive
	}
	if len(e.routed) == 0 {
		stored := slices.Clone(ds.Cluster.Membership.Addrs)
		for _, a := range ds.Book.upTo(maxRoutes) {
			stored = append(stored, hostPort(a.Host, a.Bulk))
		}
		e.routed = ds.routesByAddress(stored)
	}
	return e
}

// Host returns the advertised IP address, or "" if this machine has not had an address yet.
func (ds *Service) Host() string {
	if host := ds.host.Load(); host != nil {
		return *host
	}
	return ""
}

// ownAddresses returns this machine's addresses, or nil if the network cannot list them.
func (ds *Service) ownAddresses() []netip.Addr {
	m, ok := ds.Network.(model.MobileNetwork)
	if !ok {
		return nil
	}
	own, err := m.Addresses()
	if err != nil {
		ds.Log.Warn("cannot list this machine's addresses", "err", err)
	}
	ds.own.Store(&own)
	return own
}

// lastOwnAddresses returns the latest result of ownAddresses, without a system call.
func (ds *Service) lastOwnAddresses() []netip.Addr {
	if own := ds.own.Load(); own != nil {
		return *own
	}
	return ds.ownAddresses()
}

// maxRoutes limits the number of route lookups.
const maxRoutes = 32

// routesByAddress looks up the route to each of the given addresses of members. It returns the number
// of these routes for each local source address.
func (ds *Service) routesByAddress(to []string) map[netip.Addr]int {
	out := map[netip.Addr]int{}
	for _, addr := range to[:min(len(to), maxRoutes)] {
		if _, err := netip.ParseAddrPort(addr); err != nil {
			continue // a host name, whose lookup may be slow
		}
		if ds.IsOwnAddress(addr) {
			continue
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

// maxInviteIPv6 limits the additional IPv6 addresses in an invite. One interface often has several,
// which would displace the addresses of other interfaces.
const maxInviteIPv6 = 2

// InviteAddresses returns the addresses at which robots can reach this node to join: the advertised
// address first, then the configured further addresses, and then those of its other interfaces.
func (ds *Service) InviteAddresses(v *verified.View) []string {
	self, ok := ds.Self(v)
	if !ok {
		return nil
	}
	out := []string{hostPort(self.Host, self.Bulk)}
	for _, host := range ds.Addresses {
		if host != self.Host {
			out = append(out, hostPort(host, self.Bulk))
		}
	}
	if ds.fixedHost() != "" {
		return out
	}
	own, ipv6 := ds.ownAddresses(), 0
	dualStack := slices.ContainsFunc(own, netip.Addr.Is4)
	for _, a := range own {
		if a.String() == self.Host {
			continue
		}
		if a.Is6() && dualStack {
			if ipv6++; ipv6 > maxInviteIPv6 {
				continue
			}
		}
		out = append(out, hostPort(a.String(), self.Bulk))
	}
	return out[:min(len(out), maxInviteAddresses)]
}

// WatchInterfaces wakes AnnounceAddress when the machine's addresses change.
func (ds *Service) WatchInterfaces(ctx context.Context) error {
	if m, ok := ds.Network.(model.MobileNetwork); ok && ds.fixedHost() == "" {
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
	known := ds.lastOwnAddresses()
	for {
		select {
		case <-ctx.Done():
			return nil
		case changed := <-ds.recheckNow:
			changed <- ds.announce()
			continue
		case <-tick.C:
		case <-ds.recheck:
			if !async.Sleep(ctx, addressDebounce) {
				return nil
			}
		}
		ds.closeStaleConnections()
		own := ds.lastOwnAddresses()
		gained := slices.ContainsFunc(own, func(a netip.Addr) bool { return !slices.Contains(known, a) })
		known = own
		// After a move, gossip rejoins and searches at once. Otherwise its next search may be minutes away.
		if !ds.announce() && gained && ds.hasChoice() && !ds.confirmed.Load() && ds.contactMembers(ctx, ds.Neighbours(ctx, ds.Cluster.View().Swarm)) {
			ds.announce()
		}
	}
}

// announce selects this node's address, and announces it if it has changed. It reports whether the
// address has changed.
func (ds *Service) announce() bool {
	if !ds.updateHost() {
		return false
	}
	self, _ := ds.Self(ds.Cluster.View())
	ds.Log.Info("this node's advertised address has changed", "addr", self.Host)
	ds.History.Record(model.Event{Kind: "address", Text: "this node's address changed to " + self.Host})
	if err := ds.Cluster.Gossip.Move(hostPort(self.Host, self.Gossip)); err != nil {
		ds.Log.Warn("cannot announce the new address", "err", err)
	}
	ds.History.NotifyChange()
	return true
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

// evidence is what a node knows about its addresses at one moment. The maps count members by the
// local address that leads to them.
type evidence struct {
	own       []netip.Addr       // this machine's addresses, the most likely to be reachable first
	connected map[netip.Addr]int // members with an authenticated connection
	alive     map[netip.Addr]int // routes to the members that gossip considers alive
	routed    map[netip.Addr]int // routes to the best known addresses of members; only a guess
	tunnel    tunnelUse
}

// support returns the number of members that share a network with the local address a.
func (e *evidence) support(a netip.Addr) int { return max(e.connected[a], e.alive[a]) }

// A selector decides which of a machine's addresses the node advertises. An address is confirmed
// once a member has had an authenticated connection through it. Routes cannot confirm an address,
// because a default route may lead to a network inside the robot.
//
// An unconfirmed address follows the best guess. A confirmed address is replaced only by another
// confirmed address, or when the machine loses it. A tunnel that joins several sites takes
// precedence over both: connections within a site use shortcuts, and are no evidence against it.
type selector struct {
	current   netip.Addr
	confirmed bool

	rival      netip.Addr // has had at least twice the support of current since rivalSince
	rivalSince time.Time
}

// observe returns the address to advertise. It is the zero Addr until the machine has had an address.
//
// If two networks work, the node moves only after the other network has had at least twice as many
// members for the duration hold. Each move makes the node appear offline for a moment.
func (s *selector) observe(now time.Time, hold time.Duration, e *evidence) netip.Addr {
	if e.tunnel.prevails(s.current) && slices.Contains(e.own, e.tunnel.addr) {
		*s = selector{current: e.tunnel.addr, confirmed: true}
		return s.current
	}
	if !s.confirmed || !s.current.IsLoopback() && !slices.Contains(e.own, s.current) {
		if guess := chooseAddress(s.current, e.own, e.connected, e.routed); guess.IsValid() {
			*s = selector{current: guess, confirmed: e.connected[guess] > 0}
		}
		return s.current // without any address, the last one stays: it may return
	}

	var rival netip.Addr
	for _, a := range e.own {
		if a != s.current && e.connected[a] > 0 && e.support(a) > e.support(rival) {
			rival = a
		}
	}
	held := e.support(s.current)
	if s.current.IsLoopback() {
		held = 0 // members on this machine reach its other addresses too
	}
	switch {
	case !rival.IsValid() || e.support(rival) < 2*held:
		s.rival = netip.Addr{}
	case held == 0 || rival == s.rival && now.Sub(s.rivalSince) >= hold:
		*s = selector{current: rival, confirmed: true}
	case rival != s.rival:
		s.rival, s.rivalSince = rival, now
	}
	return s.current
}

// chooseAddress selects an address in place of old, which is unconfirmed or lost. The list own holds
// this machine's addresses, most likely to be reachable first. For each local address, the map seen
// counts the connected members, and the map routed counts the routes to members.
//
// Connections take precedence over routes. The old address stays if it has a connection, and wins
// ties. If there is no address, chooseAddress returns the zero Addr.
func chooseAddress(old netip.Addr, own []netip.Addr, seen, routed map[netip.Addr]int) netip.Addr {
	candidates := slices.Clone(own)
	if lo := netip.MustParseAddr(loopbackHost); seen[lo]+routed[lo] > 0 { // there are members on this machine
		candidates = append(candidates, lo)
	}
	if len(candidates) == 0 {
		return netip.Addr{}
	}
	if i := slices.Index(candidates, old); i >= 0 {
		if seen[old] > 0 {
			return old
		}
		candidates = slices.Insert(slices.Delete(candidates, i, i+1), 0, old)
	}
	for _, known := range []map[netip.Addr]int{seen, routed} {
		if best := slices.MaxFunc(candidates, func(a, b netip.Addr) int { return known[a] - known[b] }); known[best] > 0 {
			return best
		}
	}
	return candidates[0]
}
