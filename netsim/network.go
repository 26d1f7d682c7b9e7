package netsim

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/node"
)

// network adapts a fabric host to the network interfaces of a node. Control traffic gets priority,
// as it does on a real network.
type network struct {
	host *fabric.Host
	w    *World
}

var (
	_ node.MobileNetwork    = network{}
	_ node.LocalNetwork     = network{}
	_ node.InterfaceNetwork = network{}
)

func (n network) ListenPacket(ctx context.Context, addr string, c pace.Class) (net.PacketConn, error) {
	if c == pace.Control {
		return n.host.Urgent().ListenPacket(ctx, addr)
	}
	return n.host.ListenPacket(ctx, addr)
}

func (n network) Listen(ctx context.Context, addr string, c pace.Class) (net.Listener, error) {
	listen := n.host.Listen
	if c == pace.Control {
		listen = n.host.Urgent().Listen
	}
	l, err := listen(ctx, addr)
	if err != nil {
		return nil, err
	}
	return socketListener{l}, nil
}

func (n network) Dial(ctx context.Context, addr string, c pace.Class) (net.Conn, error) {
	if at, err := netip.ParseAddrPort(addr); err == nil && slices.Contains(n.inner(), at.Addr()) {
		addr = net.JoinHostPort("127.0.0.1", strconv.Itoa(int(at.Port())))
	}
	if c == pace.Control {
		return asSocket(n.host.Urgent().Dial(ctx, addr))
	}
	return asSocket(n.host.Dial(ctx, addr))
}

// innerAddresses are the addresses that every machine has if the scenario sets
// world.inner_addresses: those of a USB bridge, a sensor's cable and a container bridge. No other
// machine is on these networks, and the first has the default route.
var innerAddresses = []netip.Addr{netip.MustParseAddr("192.168.55.1"), netip.MustParseAddr("192.168.1.50"), netip.MustParseAddr("172.17.0.1")}

func (n network) inner() []netip.Addr {
	if n.w.scenario.World.InnerAddresses {
		return innerAddresses
	}
	return nil
}

func (n network) Host(addr string) (string, error) {
	if to, err := netip.ParseAddrPort(addr); err == nil && n.inner() != nil {
		switch shared := n.host.Prefix(); {
		case slices.Contains(n.inner(), to.Addr()):
			return to.Addr().String(), nil
		case !shared.Contains(to.Addr()):
			return n.inner()[0].String(), nil
		}
	}
	return n.host.Host(addr)
}

func (n network) Addresses() ([]netip.Addr, error) {
	a, err := netip.ParseAddr(n.host.IP())
	return append(slices.Clone(n.inner()), a), err
}

// innerBits is the prefix length of each of innerAddresses.
const innerBits = 24

// Interfaces describes the machine's radio, after any inner addresses. An uplink is invisible, like
// a tunnel between two routers.
func (n network) Interfaces() (list []node.Interface, _ error) {
	for i, a := range n.inner() {
		list = append(list, node.Interface{Name: "inner" + strconv.Itoa(i), Prefix: netip.PrefixFrom(a, innerBits)})
	}
	radio := n.host.Radio()
	own := node.Interface{Name: "eth0", Prefix: n.host.Prefix(), Kind: node.InterfaceWired, MTU: radio.MTU}
	switch {
	case radio.Shared:
		own.Name, own.Kind = "wlan0", node.InterfaceWireless
	case radio.Name == fabric.LTE.Name, radio.Name == fabric.Satellite.Name: // a modem has no neighbours
		own.Name, own.Kind, own.Prefix = "wwan0", node.InterfaceCellular, netip.PrefixFrom(own.Prefix.Addr(), 32)
	}
	return append(list, own), nil
}

func (n network) WatchAddresses(ctx context.Context, changed func()) {
	n.host.WatchAddress(ctx, changed)
}

// findTime is the duration of a search for nearby members.
const findTime = time.Second

// discoverable holds the members that answer local discovery, by host index.
type discoverable struct {
	mu sync.Mutex
	by map[int]node.Neighbour
}

// Show makes this host discoverable until ctx ends.
func (n network) Show(ctx context.Context, _ string, m node.Neighbour, _ *slog.Logger) {
	s := &n.w.discoverable
	s.mu.Lock()
	s.by[n.host.Index()] = m
	s.mu.Unlock()
	<-ctx.Done()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.by[n.host.Index()] == m { // otherwise the node has restarted
		delete(s.by, n.host.Index())
	}
}

// Find returns the discoverable members of the swarm that are at the same site as this host, and have
// two-way connectivity with it. The query and its responses use no simulated airtime.
func (n network) Find(ctx context.Context, swarm string) ([]node.Neighbour, error) {
	if err := sleep(ctx, findTime); err != nil {
		return nil, err
	}
	s := &n.w.discoverable
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []node.Neighbour
	me := n.host.Index()
	if m, shown := s.by[me]; shown {
		for _, m.Host = range n.inner() { // a machine responds to its own query
			out = append(out, m)
		}
	}
	for _, h := range n.w.net.Hosts() {
		m, ok := s.by[h.Index()]
		if !ok || m.Swarm != swarm || h.Index() == me || !h.SameSite(n.host) || !n.w.net.Reach(me, h.Index()) || !n.w.net.Reach(h.Index(), me) {
			continue
		}
		at, err := netip.ParseAddr(h.IP())
		if err != nil {
			return nil, err
		}
		m.Host = at
		out = append(out, m)
	}
	return out, nil
}

// A socket is a simulated stream connection with TCP options that a node can set. It behaves like a
// socket on Linux 6.15 or later with BBR congestion control allowed.
type socket struct{ fabric.Socket }

var _ p2p.Socket = socket{}

// asSocket wraps the result of the fabric's Dial or Accept.
func asSocket(c net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return socket{c.(fabric.Socket)}, nil
}

func (s socket) Stats() (p2p.Link, error) {
	info, err := s.TCPInfo()
	return p2p.Link(info), err
}

func (s socket) SetCongestionControl(name string) error {
	err := s.Socket.SetCongestionControl(name)
	if errors.Is(err, fabric.ErrNoAlgorithm) {
		return p2p.ErrCongestionMissing
	}
	return err
}

// SetUserTimeout returns errors.ErrUnsupported, because the simulator does not model
// TCP_USER_TIMEOUT. A node needs that option only on systems where it cannot cap the retransmission
// timeout.
func (socket) SetUserTimeout(time.Duration) error { return errors.ErrUnsupported }

type socketListener struct{ net.Listener }

func (l socketListener) Accept() (net.Conn, error) { return asSocket(l.Listener.Accept()) }
