package config

import (
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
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
	return strings.Fields(strings.ReplaceAll(string(m), ",", " "))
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

func (m Metered) faults() (all faults) {
	for _, name := range m.Interfaces() {
		if _, isBool := human.Bool(name); isBool || len(name) > maxInterfaceName || strings.ContainsAny(name, `/:*?;"'`) {
			all.bad("network/metered", "network.metered %q: expected true, false, or a list of interface names such as [wwan0]", name)
		}
	}
	return all
}
