package doctor

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/node"
)

const (
	// highPingLoss and highPacketLoss are the shares from which a link counts as lossy. A ping needs two packets.
	highPingLoss, highPacketLoss = 0.2, 0.1
	// slowRoundTrip is close to the 500 ms after which gossip with the profile "lan" suspects a member.
	slowRoundTrip = 400 * time.Millisecond
)

// checkMTU reports paths that silently drop large packets.
func (r *report) checkMTU() {
	for _, p := range r.Checkup.Paths {
		limit := max(p.Outbound.MaxPacketBytes, p.Inbound.MaxPacketBytes)
		if p.Outbound.MaxPacketBytes > 0 && p.Inbound.MaxPacketBytes > 0 {
			limit = min(p.Outbound.MaxPacketBytes, p.Inbound.MaxPacketBytes)
		}
		switch {
		case limit > 0:
			hint := fmt.Sprintf(`lower the MTU on %s (sudo ip link set dev INTERFACE mtu %d), clamp the TCP MSS on the router or tunnel, or let ICMP "packet too big" through the firewall`, r.self.ID, limit)
			r.add(MTU, Error, "mtu_black_hole", p.Peer, hint, "packets of more than about %d bytes are silently dropped between %s and "+names+", so connections stall", limit, r.self.ID)
		case p.Outbound.FullPackets == node.CheckupOK || p.Inbound.FullPackets == node.CheckupOK:
			r.add(MTU, OK, "full_packets", p.Peer, "", "full-size packets pass between %s and "+names, r.self.ID)
		case p.Outbound.Bulk == node.CheckupOK:
			r.add(MTU, Skipped, "not_checked", p.Peer, "", "the packet size to "+names+" could not be measured, because the link is too slow or unstable")
		}
	}
}

// Loss returns the share of lost pings, or else of retransmitted TCP packets. It is nil if unknown.
func Loss(p node.CheckupPath) *float64 {
	if p.PingLoss != nil {
		return p.PingLoss
	}
	return p.Link.Loss
}

// checkLinks reports slow and lossy links, and those that images may not use.
func (r *report) checkLinks() {
	transfer := r.Status.Transfer
	for _, p := range r.Checkup.Paths {
		if Unreachable(p) {
			continue
		}
		const interfacesHint = "if that is not intended, add the interface to transfer.interfaces on %s, and restart the node"
		if p.ExcludedHere {
			r.add(Links, Warning, "interface_excluded", p.Peer, fmt.Sprintf(interfacesHint, r.self.ID), "transfer.interfaces on %s excludes the path to "+names+", so it carries no images", r.self.ID)
		}
		if p.ExcludedThere {
			r.add(Links, Warning, "interface_excluded", p.Peer, fmt.Sprintf(interfacesHint, names), "transfer.interfaces on "+names+" excludes the path to %s, so it carries no images", r.self.ID)
		}
		lossy := p.PingLoss != nil && *p.PingLoss >= highPingLoss || p.PingLoss == nil && p.Link.Loss != nil && *p.Link.Loss >= highPacketLoss
		switch roundTrip := time.Duration(p.Link.RoundTripMicros) * time.Microsecond; {
		case p.Outbound.MaxPacketBytes > 0 || p.Inbound.MaxPacketBytes > 0: // that explains any loss
		case roundTrip >= slowRoundTrip && transfer.Profile == node.DefaultProfile:
			r.add(Links, Warning, "slow_link", p.Peer, "if the link is always this slow, set the profile mesh on all members",
				"the round trip between %s and "+names+" is too long for the profile lan, so members may be shown as offline", r.self.ID)
		case lossy:
			hint := "check the signal strength, the cables and the load of the network"
			if c := transfer.CongestionControl; c.Reason == node.CongestionDenied || c.Reason == node.CongestionMissing {
				hint += "; transfers over lossy links are much faster with BBR, see: starling status -v"
			}
			r.add(Links, Warning, "lossy_link", p.Peer, hint, "many packets are lost between %s and "+names+", which slows transfers", r.self.ID)
		case roundTrip > 0:
			r.add(Links, OK, "good_link", p.Peer, "", "no high loss or latency between %s and "+names, r.self.ID)
		}
	}
}
