package model

import (
	"context"
	"log/slog"
	"net"
	"net/netip"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/netif"
)

// Reached is the result of contacting a member at a given address.
type Reached struct {
	Schema  string `json:"schema"`
	Address string `json:"address"`
	Alive   int    `json:"alive"` // the number of reachable members, including this one
	Text    string `json:"text"`
}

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
