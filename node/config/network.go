package config

import (
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/internal/machine/netif"
)

// Network adapts the node to a restrictive or expensive network.
type Network struct {
	// Unmarked turns off the DSCP marking of packets (CS6 for control, CS1 for images).
	Unmarked bool `yaml:"unmarked"`
	// Hidden turns off multicast DNS. If the addresses of all robots then change at once, you must
	// reconnect them with "starling node reach ADDRESS".
	Hidden bool `yaml:"hidden"`
	// OutboundOnly declares that other members cannot connect to this machine, for example because of
	// NAT or a firewall. By default the node detects this a few seconds after it starts.
	OutboundOnly bool `yaml:"outbound_only"`
	// Metered marks the link to the swarm as paid for by volume. The node then sends and receives much
	// less while the swarm is idle. The value is true, or a list of interfaces such as [wwan0]. With a
	// list, the link is metered only while the route to the swarm uses one of these interfaces.
	Metered Metered `yaml:"metered" list:"joined"`
	// Addresses lists up to four further DNS names or IP addresses at which members can reach this
	// machine, such as [base.example.org] for a router that forwards the node's ports. Other members
	// store them, and invites include them. The addresses of the machine's interfaces need no entry.
	Addresses List `yaml:"addresses" list:"joined"`
	// Interfaces corrects the detected kinds of network interfaces, which guide the choice of
	// addresses and download sources.
	Interfaces InterfaceKinds `yaml:"interfaces"`
}

// InterfaceKinds lists the names of network interfaces by kind.
type InterfaceKinds struct {
	Wired    List `yaml:"wired" list:"joined"`    // interfaces with a cable, such as [br0]
	Wireless List `yaml:"wireless" list:"joined"` // radio links, such as [eth1] for a radio with an Ethernet port
	Tunnel   List `yaml:"tunnel" list:"joined"`   // VPNs that look like Ethernet, such as [tap0]
	Cellular List `yaml:"cellular" list:"joined"` // modems that look like Ethernet, such as [usb0]
}

// A List holds words that are separated by commas. It is a string so that Network stays comparable.
type List string

// Items returns the words.
func (l List) Items() []string { return strings.Fields(strings.ReplaceAll(string(l), ",", " ")) }

func (n Network) addressFaults() (all faults) {
	if err := netif.CheckHosts(n.Addresses.Items()); err != nil {
		all.bad("network/addresses", "network.addresses: %v", err)
	}
	k := n.Interfaces
	names := slices.Concat(k.Wired.Items(), k.Wireless.Items(), k.Tunnel.Items(), k.Cellular.Items())
	for i, name := range names {
		if !validInterfaceName(name) {
			all.bad("network/interfaces", "network.interfaces: %q is not the name of an interface; \"ip link\" lists the names", name)
		} else if slices.Contains(names[:i], name) {
			all.bad("network/interfaces", "network.interfaces lists %s twice: an interface has one kind", name)
		}
	}
	return all
}

// Metered is "true", "false", or the names of network interfaces, separated by commas. It is a string
// so that Network stays comparable.
type Metered string

// Always reports whether every link is metered.
func (m Metered) Always() bool {
	always, _ := m.boolean()
	return always
}

// Interfaces returns the names of the metered interfaces. It returns nil for true and false.
func (m Metered) Interfaces() []string {
	if _, ok := m.boolean(); ok || m == "" {
		return nil
	}
	return List(m).Items()
}

func (m Metered) boolean() (is, ok bool) {
	switch human.Word(string(m)) {
	case "1", "always":
		return true, true
	case "0", "never":
		return false, true
	}
	return human.Bool(string(m))
}

// maxInterfaceName is the longest name of a network interface on Linux.
const maxInterfaceName = 15

func validInterfaceName(name string) bool {
	return len(name) <= maxInterfaceName && !strings.ContainsAny(name, `/:*?;"'`)
}

func (m Metered) faults() (all faults) {
	for _, name := range m.Interfaces() {
		if _, isBool := human.Bool(name); isBool || !validInterfaceName(name) {
			all.bad("network/metered", "network.metered %q: expected true, false, or a list of interface names such as [wwan0]", name)
		}
	}
	return all
}
