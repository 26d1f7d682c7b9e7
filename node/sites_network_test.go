package node

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/pace"
)

// sites emulates several sites on loopback. All use the subnet 192.168.1.0/24, and the machines with
// an address in 10.8.0.0/24 share a tunnel with a hub.
type sites struct {
	tunnelDown atomic.Bool

	mu       sync.Mutex // guards machines and their fields
	machines []*siteMachine
}

// A siteMachine is the Network of one machine.
type siteMachine struct {
	all                 *sites
	site                string
	lan, tunnel, public netip.Addr
	twoPorts            bool              // the gossip port is not forwarded from the public address
	kind                InterfaceKind     // of the local network
	sockets             map[string]string // loopback addresses by network and port, such as "tcp7947"
}

var siteTunnel = netip.MustParsePrefix("10.8.0.0/24")

// siteNAT is the source of connections to a public address, as the listener sees it.
var siteNAT = netip.MustParseAddr("198.51.100.1")

// add creates a machine. The address in the tunnel may be empty.
func (s *sites) add(site, lan, tunnel string, kind InterfaceKind) *siteMachine {
	m := &siteMachine{all: s, site: site, lan: netip.MustParseAddr(lan), kind: kind, sockets: map[string]string{}}
	m.tunnel, _ = netip.ParseAddr(tunnel)
	s.change(func() { s.machines = append(s.machines, m) })
	return m
}

func (s *sites) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (m *siteMachine) Interfaces() ([]Interface, error) {
	out := []Interface{{Name: "eth0", Prefix: netip.PrefixFrom(m.lan, 24), Kind: m.kind}}
	if m.tunnel.IsValid() { // its kind is left to the configuration
		out = append(out, Interface{Name: "tap0", Prefix: netip.PrefixFrom(m.tunnel, 24), Kind: InterfaceWired})
	}
	return out, nil
}

func (m *siteMachine) Addresses() (out []netip.Addr, err error) {
	list, err := m.Interfaces()
	for _, i := range list {
		out = append(out, i.Prefix.Addr())
	}
	return out, err
}

func (m *siteMachine) WatchAddresses(context.Context, func()) {}

func (m *siteMachine) Host(addr string) (string, error) {
	to, err := netip.ParseAddrPort(addr)
	if siteTunnel.Contains(to.Addr()) && m.tunnel.IsValid() {
		return m.tunnel.String(), err
	}
	return m.lan.String(), err
}

// route returns the loopback address of the socket at addr, and the addresses of both ends as its
// machine sees them.
func (m *siteMachine) route(network, addr string) (socket string, from, to netip.Addr, err error) {
	host, port, _ := net.SplitHostPort(addr)
	m.all.mu.Lock()
	defer m.all.mu.Unlock()
	for _, o := range m.all.machines {
		switch socket = o.sockets[network+port]; {
		case socket == "":
		case host == o.lan.String() && o.site == m.site:
			return socket, m.lan, o.lan, nil
		case host == o.tunnel.String() && m.tunnel.IsValid() && !m.all.tunnelDown.Load():
			return socket, m.tunnel, o.tunnel, nil
		case host == o.public.String() && !(o.twoPorts && port == "7946"):
			return socket, siteNAT, o.lan, nil
		}
	}
	return "", from, to, syscall.EHOSTUNREACH
}

func (m *siteMachine) bind(network, addr string, socket net.Addr) *net.TCPAddr {
	_, port, _ := net.SplitHostPort(addr)
	m.all.change(func() { m.sockets[network+port] = socket.String() })
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort("0.0.0.0:" + port))
}

func (m *siteMachine) Listen(_ context.Context, addr string, _ pace.Class) (net.Listener, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	return siteListener{l, m.all, m.bind("tcp", addr, l.Addr())}, nil
}

func (m *siteMachine) ListenPacket(_ context.Context, addr string, _ pace.Class) (net.PacketConn, error) {
	p, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	m.bind("udp", addr, p.LocalAddr())
	return sitePackets{p, m}, nil
}

// Dial sends the addresses of both ends first, for Accept.
func (m *siteMachine) Dial(ctx context.Context, addr string, _ pace.Class) (net.Conn, error) {
	socket, from, to, err := m.route("tcp", addr)
	if err != nil {
		return nil, err
	}
	c, err := new(net.Dialer).DialContext(ctx, "tcp", socket)
	if err != nil {
		return nil, err
	}
	if _, err := c.Write(append(from.AsSlice(), to.AsSlice()...)); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	if from == siteNAT {
		from = m.lan
	}
	return siteConn{c, m.all, from, netip.MustParseAddrPort(addr).Addr()}, nil
}

type siteListener struct {
	net.Listener
	all  *sites
	addr net.Addr
}

func (l siteListener) Addr() net.Addr { return l.addr }

func (l siteListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	var ends [8]byte
	_, _ = io.ReadFull(c, ends[:]) // the next read fails too
	return siteConn{c, l.all, netip.AddrFrom4([4]byte(ends[4:])), netip.AddrFrom4([4]byte(ends[:4]))}, nil
}

type siteConn struct {
	net.Conn
	all           *sites
	local, remote netip.Addr
}

func (c siteConn) LocalAddr() net.Addr  { return &net.TCPAddr{IP: c.local.AsSlice(), Port: 1} }
func (c siteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: c.remote.AsSlice(), Port: 1} }

func (c siteConn) Write(p []byte) (int, error) {
	if siteTunnel.Contains(c.local) && c.all.tunnelDown.Load() {
		return 0, errors.Join(syscall.ECONNRESET, c.Close())
	}
	return c.Conn.Write(p)
}

type sitePackets struct {
	net.PacketConn
	m *siteMachine
}

func (p sitePackets) WriteTo(b []byte, addr net.Addr) (int, error) {
	socket, _, _, err := p.m.route("udp", addr.String())
	if err != nil {
		return len(b), nil // lost
	}
	return p.PacketConn.WriteTo(b, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(socket)))
}
