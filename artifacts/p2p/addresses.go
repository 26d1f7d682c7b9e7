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
		if c.key != key || c.outbound || c.raw.RemoteAddr() == nil {
			continue
		}
		if at, err := netip.ParseAddrPort(c.raw.RemoteAddr().String()); err == nil && !slices.Contains(out, at.Addr().Unmap()) {
			out = append(out, at.Addr().Unmap())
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
