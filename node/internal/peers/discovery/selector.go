package discovery

import (
	"net/netip"
	"slices"
	"time"
)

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
