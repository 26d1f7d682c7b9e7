package node

import "github.com/starling-swarm/starling/node/internal/peers/network"

// InterfaceNetwork is an optional extension of Network that describes the machine's interfaces.
type (
	Interface        = network.Interface
	InterfaceKind    = network.InterfaceKind
	InterfaceNetwork = network.InterfaceNetwork
)

// The values of InterfaceKind.
const (
	InterfaceCellular = network.InterfaceCellular
	InterfaceTunnel   = network.InterfaceTunnel
	InterfaceWired    = network.InterfaceWired
	InterfaceWireless = network.InterfaceWireless
)
