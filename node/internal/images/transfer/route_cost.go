package transfer

import (
	"cmp"
	"time"

	"github.com/starling-swarm/starling/artifacts/schedule"
	"github.com/starling-swarm/starling/node/internal/peers/network"
)

const (
	// localRoundTrip is the round-trip time below which a member is nearby, whatever the path.
	localRoundTrip = 2 * time.Millisecond
	// remoteRoundTrip is the round-trip time from which a member in another subnet counts as being
	// at another site.
	remoteRoundTrip = 10 * time.Millisecond
	// neighborPercent is the longest round trip to a direct neighbor in a mesh, as a percentage of
	// the shortest round trip to any member. Two hops take at least twice as long as one.
	neighborPercent = 180
)

// A route is what this node knows about the way to one member.
type route struct {
	network.Path
	ownSite, peerSite       string        // the labels; empty if unset
	roundTrip               time.Duration // zero is unknown
	nearest                 time.Duration // the shortest round trip to any member
	hasLocal                bool          // some member is on this node's local network
	mesh                    bool          // the profile is for a shared radio without access point
	uploadLimited           bool          // a plan limits the upload rate of every member
	outboundOnly            bool          // at least one end cannot be dialed
	relayed                 bool          // the connection passes through a relay
	ownMetered, peerMetered bool
}

// cost rates the route.
func (r route) cost() (c schedule.Cost) {
	// Under an upload limit, one wired member would be much slower than all robots together. A peer
	// that has not described its link is assumed to have the same kind as this node.
	if !r.mesh && !r.uploadLimited && cmp.Or(r.Peer, r.Own) == network.InterfaceWireless {
		c |= schedule.Wireless
	}
	if r.isRemote() {
		c |= schedule.Remote
	}
	if r.mesh && !r.isNeighbor() {
		c |= schedule.Multihop
	}
	if r.relayed {
		c |= schedule.Relayed
	}
	// Members behind one metered router reach each other for free.
	if r.peerMetered && !(r.ownMetered && r.Local) {
		c |= schedule.Metered
	}
	return c
}

// isRemote reports whether the member is at another site.
func (r route) isRemote() bool {
	switch {
	case r.ownSite != "" && r.peerSite != "":
		return r.ownSite != r.peerSite
	case r.Local || r.roundTrip > 0 && r.roundTrip < localRoundTrip:
		return false
	case r.Tunnel || r.outboundOnly:
		return true
	case r.mesh: // in a routed mesh, long round trips come from the hops
		return false
	case r.roundTrip == 0: // the local members are the safer choice until gossip has measured it
		return r.hasLocal
	}
	return r.roundTrip >= remoteRoundTrip
}

// isNeighbor reports whether the member is one hop away in a mesh.
func (r route) isNeighbor() bool {
	return r.roundTrip > 0 && r.roundTrip <= max(localRoundTrip, r.nearest*neighborPercent/100)
}
