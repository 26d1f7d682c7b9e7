package network

import (
	"net/netip"

	"github.com/starling-swarm/starling/node/internal/machine/netif"
)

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
