package network

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/nearby"
	"github.com/starling-swarm/starling/node/internal/netif"
)

// OSNetwork is the operating system's network. It marks packets with the DSCP of their
// class, by which Wi-Fi (WMM), switches and modems tell them apart; where the system
// takes no marks, all are alike.
type OSNetwork struct {
	// Unmarked leaves packets without a DSCP.
	Unmarked bool
	// Hidden sends and answers no multicast: then members find each other by addresses
	// that they know, or that a person names.
	Hidden bool
}

// The DSCP (RFC 2474) of what a node sends: CS6 is network control, CS1 is low-priority
// data (RFC 4594). RFC 8622 would have bulk be LE instead, but Linux chooses the access
// category of Wi-Fi by the three upper bits, which for LE are those of best effort.
const (
	dscpControl = 48
	dscpBulk    = 8
)

func dscpOf(c pace.Class) int {
	if c == pace.Bulk {
		return dscpBulk
	}
	return dscpControl
}

// marked sets a new socket's DSCP, if that is wanted.
func (n OSNetwork) marked(c pace.Class) func(network, address string, s syscall.RawConn) error {
	if n.Unmarked {
		return nil
	}
	return func(_, _ string, s syscall.RawConn) error {
		return s.Control(func(fd uintptr) { mark(fd, dscpOf(c)) })
	}
}

// A marking marks what it accepts: with IPv6 the listener's mark is not passed on. A stream
// that cannot be marked is as good: no peer shall end a listener by it.
type marking struct {
	net.Listener
	mark func(network, address string, s syscall.RawConn) error // nil marks nothing
}

func (l marking) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if raw, err := c.(*net.TCPConn).SyscallConn(); err == nil && l.mark != nil {
		_ = l.mark("", "", raw) // it is closed already: whoever reads from it is told
	}
	return c, nil
}

// noKeepAlive keeps the kernel from asking, every 15 seconds at both ends, whether the other end
// of an idle connection is there: on a narrow radio each packet counts, whatever is in it. The node
// finds out for itself: package p2p asks when an answer is due, and else every two minutes, and
// gossip's streams last a minute at most.
const noKeepAlive = -1

// ListenPacket opens a UDP socket.
func (n OSNetwork) ListenPacket(ctx context.Context, addr string, class pace.Class) (net.PacketConn, error) {
	c := net.ListenConfig{Control: n.marked(class)}
	p, err := c.ListenPacket(ctx, "udp", addr)
	return p, explain(addr, err)
}

// Listen opens a TCP listener.
func (n OSNetwork) Listen(ctx context.Context, addr string, class pace.Class) (net.Listener, error) {
	c := net.ListenConfig{Control: n.marked(class), KeepAlive: noKeepAlive}
	l, err := c.Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, explain(addr, err)
	}
	return marking{l, n.marked(class)}, nil
}

// Dial opens a TCP connection.
func (n OSNetwork) Dial(ctx context.Context, addr string, class pace.Class) (net.Conn, error) {
	d := net.Dialer{Control: n.marked(class), KeepAlive: noKeepAlive}
	return d.DialContext(ctx, "tcp", addr)
}

// Host asks the routing table which local address leads to addr. No packet is sent.
func (OSNetwork) Host(addr string) (string, error) {
	c, err := net.Dial("udp", addr)
	if err != nil {
		return "", fmt.Errorf("find the address that leads to %s: %w", addr, err)
	}
	host := c.LocalAddr().(*net.UDPAddr).IP.String()
	return host, c.Close()
}

// Addresses lists the addresses of interfaces that have a link.
func (OSNetwork) Addresses() ([]netip.Addr, error) {
	list, err := netif.Addresses()
	out := make([]netip.Addr, len(list))
	for i, a := range list {
		out[i] = a.IP
	}
	return out, err
}

// WatchAddresses is told by the kernel where that tells it.
func (OSNetwork) WatchAddresses(ctx context.Context, changed func()) { netif.Watch(ctx, changed) }

// Show answers by multicast DNS service discovery (RFC 6763), on every interface.
func (o OSNetwork) Show(ctx context.Context, name string, n Neighbour, log *slog.Logger) {
	if o.Hidden {
		return
	}
	changed := make(chan struct{}, 1)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		netif.Watch(ctx, func() { async.Signal(changed) })
	}()
	nearby.Advertise(ctx, name, nearby.Neighbour(n), changed, log)
	<-watched
}

// Find asks by multicast DNS on every interface.
func (o OSNetwork) Find(ctx context.Context, swarm string) ([]Neighbour, error) {
	if o.Hidden {
		return nil, nil
	}
	found, err := nearby.Find(ctx, swarm)
	out := make([]Neighbour, len(found))
	for i, n := range found {
		out[i] = Neighbour(n)
	}
	return out, err
}

var (
	_ MobileNetwork = OSNetwork{}
	_ LocalNetwork  = OSNetwork{}
)

func explain(addr string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("%w (%s)", model.ErrPortTaken, addr)
	default:
		return fmt.Errorf("listen at %s: %w", addr, err)
	}
}
