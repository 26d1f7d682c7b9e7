// Package network opens a node's ports on a model.Network, and describes the paths to other members.
package network

import (
	"context"
	"net"
	"net/netip"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/model"
)

// Dialer returns a function that calls n.Dial with traffic class c.
func Dialer(n model.Network, c pace.Class) func(ctx context.Context, addr string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) { return n.Dial(ctx, addr, c) }
}

// BulkAddr returns the address of a neighbour's bulk listener.
func BulkAddr(n model.Neighbour) string { return netip.AddrPortFrom(n.Host, n.Bulk).String() }

// A Path describes how this node reaches a member. It is a hint, and the zero value means unknown.
type Path struct {
	// Local is set if both machines are on the same local network, and connect through it.
	Local bool
	// Tunnel is set if the connection uses a tunnel that ends on this machine. A tunnel between two
	// routers is invisible: neither Local nor Tunnel is set.
	Tunnel bool
	// Own and Peer are the kinds of the physical interfaces at the two ends, also under a tunnel.
	Own, Peer model.InterfaceKind
}

// A Reachability states whether other members can connect to a node.
type Reachability string

// The values of Reachability.
const (
	ReachabilityUnknown Reachability = "unknown" // no member has checked the current address yet
	Reachable           Reachability = "reachable"
	OutboundOnly        Reachability = "outbound-only" // as checked by members, or as configured
)

// RelayState describes a node's use of relays.
type RelayState struct {
	Reachability Reachability
	// Wanted is set if the node should be relayed: it is outbound-only, or it is metered and no voter.
	Wanted bool
	// Relays are the members with which it has a session.
	Relays []member.Index
	// Problem is why it has no relay although it has tried to find one, such as "r01 refuses the
	// connection". It is empty otherwise.
	Problem string
}
