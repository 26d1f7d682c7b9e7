// Package network abstracts a node's sockets, so that the simulator can replace them. It implements
// the abstraction for the operating system, and opens the node's ports.
package network

import (
	"context"
	"log/slog"
	"net"
	"net/netip"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/netif"
)

// A Network provides all of a node's connections to other machines. OSNetwork uses the operating
// system, and a simulator supplies its own implementation. Each socket has a traffic class,
// pace.Control or pace.Bulk. Links that support priorities send control traffic first and bulk
// traffic last.
type Network interface {
	// ListenPacket opens a datagram socket at addr ("host:port"). Port 0 selects a free port.
	ListenPacket(ctx context.Context, addr string, c pace.Class) (net.PacketConn, error)
	// Listen opens a stream listener at addr.
	Listen(ctx context.Context, addr string, c pace.Class) (net.Listener, error)
	// Dial opens a stream to addr, whose host is a name or an IP address.
	Dial(ctx context.Context, addr string, c pace.Class) (net.Conn, error)
	// Host returns the local address at which the machine at addr can most likely reach this one.
	Host(addr string) (string, error)
}

// A MobileNetwork is a Network whose local addresses can change at run time. With any other
// Network, a node calls Host once and uses the result until it stops.
type MobileNetwork interface {
	Network
	// Addresses returns the current addresses at which other machines may reach this one, the most
	// likely first. It omits loopback addresses.
	Addresses() ([]netip.Addr, error)
	// WatchAddresses calls changed whenever Addresses may have changed, until ctx ends.
	WatchAddresses(ctx context.Context, changed func())
}

// A LocalNetwork is a Network that can discover nearby members without knowing their addresses. The
// results are only hints: a discovered peer must still authenticate with its key.
type LocalNetwork interface {
	Network
	// Show advertises n to machines that search for its swarm, until ctx ends. name must be unique
	// on the local network.
	Show(ctx context.Context, name string, n Neighbour, log *slog.Logger)
	// Find returns the nearby machines that advertise the swarm. It takes a few seconds.
	Find(ctx context.Context, swarm string) ([]Neighbour, error)
}

// A Neighbour is a member's advertisement on the local network.
type Neighbour struct {
	Swarm        string
	Member       member.Index
	Host         netip.Addr // left empty for Show; the network fills it in
	Bulk, Gossip uint16     // ports
}

// Dialer returns a function that calls n.Dial with traffic class c.
func Dialer(n Network, c pace.Class) func(ctx context.Context, addr string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) { return n.Dial(ctx, addr, c) }
}

// BulkAddr returns the address of a neighbour's bulk listener.
func BulkAddr(n Neighbour) string { return netip.AddrPortFrom(n.Host, n.Bulk).String() }

// An InterfaceNetwork is a Network that can describe this machine's interfaces. With any other
// Network, a node cannot tell local members from distant members, or tunnels from other links.
type InterfaceNetwork interface {
	Network
	// Interfaces returns one entry for each address of each interface that has a link, except
	// loopback. The interface with the default route comes first.
	Interfaces() ([]Interface, error)
}

// An Interface is a network interface with one of its addresses.
type Interface struct {
	Name   string
	Prefix netip.Prefix // this machine's address and the length of its subnet, such as 10.0.3.7/24
	Kind   InterfaceKind
	MTU    int // in bytes; 0 is unknown
}

// An InterfaceKind is the type of link behind an interface. The zero value means unknown.
type InterfaceKind string

// The kinds of interfaces.
const (
	InterfaceWired    = InterfaceKind(netif.Wired)
	InterfaceWireless = InterfaceKind(netif.Wireless)
	InterfaceTunnel   = InterfaceKind(netif.Tunnel)
	InterfaceCellular = InterfaceKind(netif.Cellular)
)

// A Path describes how this node reaches a member. It is a hint, and the zero value means unknown.
type Path struct {
	// Local is set if both machines are on the same local network, and connect through it.
	Local bool
	// Tunnel is set if the connection uses a tunnel that ends on this machine. A tunnel between two
	// routers is invisible: neither Local nor Tunnel is set.
	Tunnel bool
	// Own and Peer are the kinds of the physical interfaces at the two ends, also under a tunnel.
	Own, Peer InterfaceKind
}

// Interfaces lists the interfaces of the operating system.
func (OSNetwork) Interfaces() ([]Interface, error) {
	list, err := netif.Addresses()
	out := make([]Interface, len(list))
	for i, a := range list {
		out[i] = Interface{Name: a.Interface, Prefix: netip.PrefixFrom(a.IP, a.Bits), Kind: InterfaceKind(a.Kind()), MTU: a.MTU}
	}
	return out, err
}

var _ InterfaceNetwork = OSNetwork{}
