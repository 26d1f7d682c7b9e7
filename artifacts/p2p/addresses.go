package p2p

import (
	"net"
	"net/netip"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// Ends counts the members that are connected by the address of this machine at which
// their connection ends: there others do reach it. An address that is no IP address with
// a port is not counted.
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

// From are the addresses from which a member's connections come: there it has a way to this
// machine, whichever address it tells others.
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

// Sever closes the connections that end here at an address of which gone says that this
// machine has it no more: nothing would tell them so for a long time.
func (h *Host) Sever(gone func(netip.Addr) bool) {
	for _, c := range h.allConns() {
		if at, ok := c.localAddr(); ok && gone(at) {
			h.cfg.Log.Debug("connection closed: its address has gone", "peer", c.key.Short(), "addr", at)
			h.drop(c)
		}
	}
}

// allConns are the connections that stand, by key.
func (h *Host) allConns() []*conn {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := slices.Clone(h.directs)
	for _, cs := range h.conns {
		all = append(all, cs...)
	}
	slices.SortStableFunc(all, func(a, b *conn) int { return byKey(a.key, b.key) })
	return all
}

// localAddr is where c ends on this machine.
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
