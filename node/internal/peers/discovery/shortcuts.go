package discovery

import (
	"context"
	"net"
	"net/netip"
	"sync"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// A shortcut is a member's address on a local network, which this node uses in place of the
// member's advertised address. A probe has found the member's key there.
type shortcut struct {
	gossip netip.AddrPort // the advertised address that it replaces
	local  netip.Addr
}

// shortcuts holds the working shortcuts, and redirects gossip to them. Gossip within a site
// therefore neither loads the tunnel nor depends on it. The zero value is ready to use.
type shortcuts struct {
	mu       sync.RWMutex
	byMember map[envelope.Key]shortcut
	byGossip map[netip.AddrPort]envelope.Key
}

func (s *shortcuts) of(key envelope.Key) (shortcut, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	c, ok := s.byMember[key]
	return c, ok
}

// set stores a member's shortcut, or removes it if c is zero. It reports whether that is a change.
func (s *shortcuts) set(key envelope.Key, c shortcut) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.byMember[key]
	if old == c {
		return false
	}
	if s.byGossip[old.gossip] == key {
		delete(s.byGossip, old.gossip)
	}
	delete(s.byMember, key)
	if s.byMember == nil {
		s.byMember, s.byGossip = map[envelope.Key]shortcut{}, map[netip.AddrPort]envelope.Key{}
	}
	if c.local.IsValid() {
		delete(s.byMember, s.byGossip[c.gossip]) // the address has passed to another member
		s.byMember[key], s.byGossip[c.gossip] = c, key
	}
	return true
}

// redirect returns the local address that replaces a gossip address, and the member there.
func (s *shortcuts) redirect(to netip.AddrPort) (netip.AddrPort, envelope.Key, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	key, ok := s.byGossip[netip.AddrPortFrom(to.Addr().Unmap(), to.Port())]
	if !ok {
		return to, key, false
	}
	return netip.AddrPortFrom(s.byMember[key].local, to.Port()), key, true
}

// A redirectingConn sends gossip packets through shortcuts. Received packets need no translation,
// because gossip identifies members by the content of packets.
type redirectingConn struct {
	net.PacketConn
	shortcuts *shortcuts
}

func (c redirectingConn) WriteTo(p []byte, addr net.Addr) (int, error) {
	if udp, ok := addr.(*net.UDPAddr); ok {
		if local, _, ok := c.shortcuts.redirect(udp.AddrPort()); ok {
			addr = net.UDPAddrFromAddrPort(local)
		}
	}
	return c.PacketConn.WriteTo(p, addr)
}

type dialFunc = func(ctx context.Context, addr string) (net.Conn, error)

// redirectDial makes gossip streams use shortcuts. It calls failed if a shortcut does not connect.
func (s *shortcuts) redirectDial(dial dialFunc, failed func(envelope.Key)) dialFunc {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		to, _ := netip.ParseAddrPort(addr) // a host name has no shortcut
		local, key, ok := s.redirect(to)
		if !ok {
			return dial(ctx, addr)
		}
		c, err := dial(ctx, local.String())
		if err != nil {
			failed(key)
		}
		return c, err
	}
}
