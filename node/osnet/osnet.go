// Package osnet implements a node's Network with the sockets of the operating system.
package osnet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node/internal/machine/mss"
	"github.com/starling-swarm/starling/node/internal/machine/netif"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/dnssd"
	"github.com/starling-swarm/starling/node/model"
)

// Interfaces lists the interfaces of the operating system.
func (OSNetwork) Interfaces() ([]model.Interface, error) {
	list, err := netif.Addresses()
	out := make([]model.Interface, len(list))
	for i, a := range list {
		out[i] = model.Interface{Name: a.Interface, Prefix: netip.PrefixFrom(a.IP, a.Bits), Kind: model.InterfaceKind(a.Kind()), MTU: a.MTU}
	}
	return out, err
}

// OSNetwork is the operating system's network. It marks packets with the DSCP of their traffic
// class, which Wi-Fi (WMM), switches and modems use for prioritisation. On systems that do not
// support marking, all packets have the same priority. On Linux, its TCP packets have at most
// 1,280 bytes, so that they cross paths that silently drop larger packets.
type OSNetwork struct {
	// Unmarked disables DSCP marking.
	Unmarked bool
	// Hidden disables multicast discovery. Members then find each other only through known
	// addresses and addresses that a person enters.
	Hidden bool
}

// The DSCP values (RFC 2474) of the traffic classes: CS6 is network control, and CS1 is
// low-priority data (RFC 4594). RFC 8622 recommends LE for bulk traffic. However, Linux selects the
// Wi-Fi access category by the upper three bits, which for LE are those of best effort.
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

// dscpControlFunc returns a socket control function that sets the DSCP of class c, or nil if
// marking is disabled.
func (n OSNetwork) dscpControlFunc(c pace.Class) func(network, address string, s syscall.RawConn) error {
	if n.Unmarked {
		return nil
	}
	return func(_, _ string, s syscall.RawConn) error {
		return s.Control(func(fd uintptr) { mark(fd, dscpOf(c)) })
	}
}

// A markingListener sets the DSCP of accepted connections, because IPv6 connections do not inherit
// it from the listener. It ignores marking errors, so that a peer cannot make Accept fail.
type markingListener struct {
	net.Listener
	mark func(network, address string, s syscall.RawConn) error // nil disables marking
}

func (l markingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if raw, err := c.(*net.TCPConn).SyscallConn(); err == nil && l.mark != nil {
		_ = l.mark("", "", raw) // fails only on a closed connection, which the first read reports
	}
	return c, nil
}

// noKeepAlive disables TCP keep-alives, which both ends would send every 15 seconds on an idle
// connection. On a narrowband radio every packet is costly, whatever its size. The node detects
// dead connections itself: package p2p probes when a response is overdue and otherwise every two
// minutes, and gossip streams last at most a minute.
const noKeepAlive = -1

// ListenPacket opens a UDP socket.
func (n OSNetwork) ListenPacket(ctx context.Context, addr string, class pace.Class) (net.PacketConn, error) {
	c := net.ListenConfig{Control: n.dscpControlFunc(class)}
	p, err := c.ListenPacket(ctx, "udp", addr)
	return p, listenError(addr, err)
}

// Listen opens a TCP listener.
func (n OSNetwork) Listen(ctx context.Context, addr string, class pace.Class) (net.Listener, error) {
	c := mss.ListenConfig(n.dscpControlFunc(class))
	c.KeepAlive = noKeepAlive
	l, err := c.Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, listenError(addr, err)
	}
	return markingListener{l, n.dscpControlFunc(class)}, nil
}

// Dial opens a TCP connection.
func (n OSNetwork) Dial(ctx context.Context, addr string, class pace.Class) (net.Conn, error) {
	d := mss.Dialer(n.dscpControlFunc(class))
	d.KeepAlive = noKeepAlive
	return d.DialContext(ctx, "tcp", addr)
}

// Host looks up the local address for addr in the routing table. It sends no packet.
func (OSNetwork) Host(addr string) (string, error) {
	c, err := net.Dial("udp", addr)
	if err != nil {
		return "", fmt.Errorf("find the local address for the route to %s: %w", addr, err)
	}
	host := c.LocalAddr().(*net.UDPAddr).IP.String()
	return host, c.Close()
}

// Addresses lists the addresses of interfaces that have a link.
func (OSNetwork) Addresses() ([]netip.Addr, error) {
	list, err := netif.Addresses()
	return lists.Map(list, func(a netif.Address) netip.Addr { return a.IP }), err
}

// WatchAddresses calls the callback whenever the result of Addresses may have changed, until ctx
// ends. It uses kernel notifications where they are available.
func (OSNetwork) WatchAddresses(ctx context.Context, changed func()) { netif.Watch(ctx, changed) }

// Show advertises n on every interface with multicast DNS service discovery (RFC 6763).
func (o OSNetwork) Show(ctx context.Context, name string, n model.Neighbour, log *slog.Logger) {
	if o.Hidden {
		return
	}
	changed := make(chan struct{}, 1)
	var watch sync.WaitGroup
	watch.Go(func() { netif.Watch(ctx, func() { async.Signal(changed) }) })
	dnssd.Advertise(ctx, name, dnssd.Neighbour(n), changed, log)
	watch.Wait()
}

// Find sends a multicast DNS query on every interface.
func (o OSNetwork) Find(ctx context.Context, swarm string) ([]model.Neighbour, error) {
	if o.Hidden {
		return nil, nil
	}
	found, err := dnssd.Find(ctx, swarm)
	return lists.Map(found, func(n dnssd.Neighbour) model.Neighbour { return model.Neighbour(n) }), err
}

var (
	_ model.MobileNetwork    = OSNetwork{}
	_ model.LocalNetwork     = OSNetwork{}
	_ model.InterfaceNetwork = OSNetwork{}
)

// listenError adds the address to err, and maps EADDRINUSE to nodeerr.ErrPortTaken.
func listenError(addr string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("%w (%s)", nodeerr.ErrPortTaken, addr)
	default:
		return fmt.Errorf("listen at %s: %w", addr, err)
	}
}
