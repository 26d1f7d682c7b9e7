package p2p

import (
	"net"
	"net/netip"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// Ends returns, for each local IP address, the number of members that are connected through that
// address. The connections prove that other members can reach this machine at these addresses.
// Connections whose local address is not an IP address with a port are ignored.
func (h *Host) Ends() map[netip.Addr]int {
	out := map[netip.Addr]int{}
	seen := map[envelope.Key]bool{}
	for _, c := range h.allConns() {
		at, ok := c.localAddr()
		if !ok || seen[c.key] || !h.cfg.Known(c.key) {
			continue
		}
		seen[c.key] = true
		out[at]++
	}
	return out
}

// From returns the source addresses of a member's incoming connections. The member can reach this
// machine from these addresses, whichever address it advertises.
func (h *Host) From(key envelope.Key) []netip.Addr {
	var out []netip.Addr
	for _, c := range h.allConns() {
		if at, ok := c.remoteAddr(); ok && c.key == key && !c.outbound && !slices.Contains(out, at) {
			out = append(out, at)
		}
	}
	return out
}

// Sever closes the connections whose local address has been removed from this machine. The given
// function reports whether an address has been removed. Without Sever, such connections would take
// a long time to fail.
func (h *Host) Sever(gone func(netip.Addr) bool) {
	for _, c := range h.allConns() {
		if at, ok := c.localAddr(); ok && gone(at) {
			h.cfg.Log.Debug("connection closed: its local address was removed", "peer", c.key.Short(), "addr", at)
			h.drop(c)
		}
	}
}

// allConns returns all open connections, sorted by peer key.
func (h *Host) allConns() []*conn {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := slices.Clone(h.directs)
	for _, cs := range h.conns {
		all = append(all, cs...)
	}
	slices.SortStableFunc(all, func(a, b *conn) int { return compareKeys(a.key, b.key) })
	return all
}

// localAddr returns the local IP address of c, if it has one.
func (c *conn) localAddr() (netip.Addr, bool) {
	local := c.raw.LocalAddr()
	if tcp, ok := local.(*net.TCPAddr); ok {
		at := tcp.AddrPort().Addr()
		return at.Unmap().WithZone(""), at.IsValid()
	}
	if local == nil {
		return netip.Addr{}, false
	}
	at, err := netip.ParseAddrPort(local.String())
	return at.Addr().Unmap().WithZone(""), err == nil
}

// Reroute makes the next dial to peer try addr first, if Config.Resolve lists it. It closes the
// connections to other IP addresses of the peer, and reports whether none is left. Connections with
// open streams are closed only if force is set.
func (h *Host) Reroute(peer envelope.Key, addr netip.AddrPort, force bool) bool {
	h.mu.Lock()
	if _, known := h.lastGood[peer]; known {
		h.lastGood[peer] = addr.String()
	}
	h.mu.Unlock()
	complete := true
	for _, c := range h.connsTo(peer) {
		if at, ok := c.remoteAddr(); !ok || at == addr.Addr() {
			continue
		}
		h.mu.Lock()
		inUse := c.open > 0 || c.isDirect()
		h.mu.Unlock()
		if inUse && !force {
			complete = false
			continue
		}
		h.cfg.Log.Debug("connection closed: the peer has a better address", "peer", peer.Short(), "addr", addr)
		h.drop(c)
	}
	return complete
}

// To returns the IP addresses of the open connections that this host has dialed to a member.
func (h *Host) To(key envelope.Key) (out []netip.Addr) {
	for _, c := range h.connsTo(key) {
		if at, ok := c.remoteAddr(); ok && c.outbound && !slices.Contains(out, at) {
			out = append(out, at)
		}
	}
	return out
}

// remoteAddr returns the peer's IP address on c, if it has one.
func (c *conn) remoteAddr() (netip.Addr, bool) {
	remote := c.raw.RemoteAddr()
	if remote == nil {
		return netip.Addr{}, false
	}
	at, err := netip.ParseAddrPort(remote.String())
	return at.Addr().Unmap(), err == nil
}
