package model

import "github.com/starling-swarm/starling/gossip/member"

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
