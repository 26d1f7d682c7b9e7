package p2p

import (
	"net/netip"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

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
