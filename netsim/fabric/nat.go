package fabric

import (
	"errors"
	"net"
	"net/netip"
	"time"
)

const (
	// DefaultNATTimeout is the default of Config.NATTimeout. Carriers and cloud gateways commonly
	// forget an idle stream after a few minutes, far sooner than RFC 5382 allows.
	DefaultNATTimeout = 5 * time.Minute
	// natPacketTimeout is how long an idle mapping for datagrams lasts, as nf_conntrack_udp_timeout.
	natPacketTimeout = 30 * time.Second
)

// A router translates the addresses of a site like masquerading in Linux. A mapping for datagrams
// belongs to one socket and one remote address. It keeps the socket's port if that is free, and it
// accepts datagrams only from that remote address.
//
// Expired mappings are reused but not removed, so the tables hold one entry for each pair of sockets
// that has ever communicated.
type router struct {
	ip       net.IP
	ports    ports // only its next ephemeral port is used
	outbound map[insideFlow]*packetMapping
	inbound  map[outsideFlow]*packetMapping
}

// An insideFlow identifies a mapping by the socket behind the router.
type insideFlow struct {
	host     *Host
	numbered int // Host.renumbered
	port     uint16
	remote   netip.AddrPort
}

// An outsideFlow identifies a mapping by the router's public port.
type outsideFlow struct {
	port   uint16
	remote netip.AddrPort
}

type packetMapping struct {
	inside  insideFlow
	public  *net.UDPAddr
	expires time.Duration
}

func (m *packetMapping) live(now time.Duration) bool { return m != nil && now < m.expires }

// addRouter returns a new router with its own public address.
func (n *Net) addRouter() (*router, error) {
	ip := n.lastRouter.Next()
	if !routerSubnet.Contains(ip) {
		return nil, errors.New("fabric: no public address left for another NAT router")
	}
	r := &router{ip: ip.AsSlice(), ports: newPorts(), outbound: map[insideFlow]*packetMapping{}, inbound: map[outsideFlow]*packetMapping{}}
	n.lastRouter, n.routers[ip] = ip, r
	return r, nil
}

// routerTo returns the router that translates traffic from h to another host, or nil.
func (h *Host) routerTo(to *Host) *router {
	if h.site == nil || h.site == to.site {
		return nil
	}
	return h.site.router
}

func addrPort(ip net.IP, port uint16) netip.AddrPort {
	a, _ := netip.AddrFromSlice(ip) // an invalid address matches no router and no mapping
	return netip.AddrPortFrom(a.Unmap(), port)
}

// route returns the host that receives q, which is addressed to ip. It translates the source of a
// packet that leaves a site with NAT, and the destination of a response. If no host receives q, it
// returns nil and the reason.
func (q *packet) route(now time.Duration, ip net.IP) (*Host, Kind) {
	h, remote := q.from.host, addrPort(ip, q.toPort)
	timeout := min(natPacketTimeout, h.net.cfg.NATTimeout)
	if to := h.hostAt(ip); to != nil {
		if r := h.routerTo(to); r != nil {
			m, err := r.mapPacket(now, insideFlow{h, h.renumbered, q.fromPort, remote})
			if err != nil {
				return nil, Blocked
			}
			m.expires, q.translated = now+timeout, m.public
		}
		return to, Delivered
	}
	r := h.net.routers[remote.Addr()]
	if r == nil {
		return nil, NoRoute
	}
	m := r.inbound[outsideFlow{q.toPort, addrPort(q.from.src.IP, q.fromPort)}]
	if !m.live(now) || m.inside.numbered != m.inside.host.renumbered {
		return nil, Blocked
	}
	m.expires, q.toPort = now+timeout, m.inside.port
	return m.inside.host, Delivered
}

// mapPacket returns the mapping of a flow, and creates one if the flow has none or it has expired.
func (r *router) mapPacket(now time.Duration, f insideFlow) (*packetMapping, error) {
	if m := r.outbound[f]; m.live(now) {
		return m, nil
	}
	taken := func(port uint16) bool { return r.inbound[outsideFlow{port, f.remote}].live(now) }
	port := f.port
	if taken(port) {
		var err error
		if port, err = r.ports.pick(taken); err != nil {
			return nil, err
		}
	}
	m := &packetMapping{inside: f, public: &net.UDPAddr{IP: r.ip, Port: int(port)}}
	r.outbound[f], r.inbound[outsideFlow{port, f.remote}] = m, m
	return m, nil
}

// A streamMapping is a router's state for one stream. Both ends of the stream share it.
type streamMapping struct {
	inside  *conn
	expires time.Duration
}

// mapStream translates a new stream from the dialling end, inside, to the accepting end, outside.
func (r *router) mapStream(now time.Duration, inside, outside *conn) {
	port, _ := r.ports.pick(func(uint16) bool { return false }) // fails only if all ports are taken
	outside.remote = &net.TCPAddr{IP: r.ip, Port: int(port)}
	m := &streamMapping{inside, now + inside.host.net.cfg.NATTimeout}
	inside.mapping, outside.mapping = m, m
}

// passesNAT reports whether a segment that h sends now on path p gets through the stream's router, if
// it has one. After the mapping has expired, segments from outside are dropped silently. A segment
// from inside arrives with another source port, so the receiver resets the stream.
func (h *halfStream) passesNAT(now time.Duration, p, q *path) bool {
	m, n := h.from.mapping, h.from.host.net
	switch {
	case m == nil:
		return true
	case now < m.expires:
		m.expires = now + n.cfg.NATTimeout
		return true
	case m.inside == h.from:
		n.schedule(now+rtt(p, q), &reset{h.from})
	}
	return false
}
