package doctor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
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
			r.add(MTU, OK, "full_packets", p.Peer, "", "Starling's largest packets pass between %s and "+names, r.self.ID)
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

// addRelayHint is the remedy for too few relays.
const addRelayHint = "make another member reachable from outside, such as a base station with a public address or forwarded ports"

// known returns this node and the peers that have described themselves.
func (r *report) known() []node.CheckupMember {
	all := []node.CheckupMember{r.self}
	for _, p := range r.Checkup.Paths {
		if p.Request == node.CheckupOK {
			all = append(all, p.Peer)
		}
	}
	return all
}

// checkRelays reports how the relayed members are connected. Being relayed is not a problem.
func (r *report) checkRelays() {
	for _, m := range r.known() {
		why := "outbound-only"
		if m.Metered {
			why = "metered link"
		} else if i := slices.IndexFunc(r.Checkup.Paths, func(p node.CheckupPath) bool { return p.NATAddress != "" }); i >= 0 && m.ID == r.self.ID {
			why = "outbound-only, behind NAT at " + r.Checkup.Paths[i].NATAddress
		}
		switch {
		case m.RelayProblem != "":
			severity := Error
			if m.Metered { // it stays in gossip, which only costs more traffic
				severity = Warning
			}
			r.add(Relays, severity, "no_relay", m, "if a relay is switched off, start it; otherwise "+addRelayHint+", and run on "+names+": starling node reach ADDRESS",
				"no relay for "+names+" (%s): %s", why, m.RelayProblem)
		case !m.Relayed || len(m.Relays) == 0:
		case len(m.Relays) == 1:
			r.add(Relays, Warning, "one_relay", m, addRelayHint, "only one relay for "+names+" (%s): the connection to the swarm depends on %s", why, m.Relays[0])
		default:
			r.add(Relays, Note, "relayed", m, "", "relays for "+names+" (%s): %s; requests may take one more hop, images between two relayed members cross the network twice, and a relayed member is not chosen as a voter",
				why, strings.Join(lists.Strings(m.Relays), " and "))
		}
	}
}

// checkVoters reports voters that cannot connect to each other. Followers need no open connection
// among themselves, so a missing one counts only while they try to elect a leader.
func (r *report) checkVoters() {
	const hint = "voters need a flat network or a VPN: turn off client isolation on the access point, and run on " + names + ": sudo starling doctor"
	leader := r.Status.Quorum.Leader
	before := len(r.findings)
	var voters []node.CheckupMember
	for _, m := range r.known() {
		if !m.Voter {
			continue
		}
		voters = append(voters, m)
		missing := slices.DeleteFunc(slices.Clone(m.UnconnectedVoters), func(other member.ID) bool { return leader != "" && other != leader })
		switch {
		case m.Relayed && !m.Metered:
			r.add(Voters, Error, "voter_relayed", m, "open the ports on "+names+", or connect the voters with a VPN", "the other voters cannot connect to "+names+" (outbound-only)")
		case len(missing) > 0 && leader != "":
			r.add(Voters, Error, "voters_apart", m, hint, "no direct connection between the leader %s and the voter "+names, leader)
		case len(missing) > 0:
			r.add(Voters, Error, "voters_apart", m, hint, "there is no leader, and no direct connection from "+names+" to some other voters")
		}
	}
	if len(r.findings) == before && leader != "" && !r.Named {
		for _, m := range voters {
			if m.ID != leader {
				r.add(Voters, OK, "connected", m, "", "the leader %s is connected to "+names, leader)
			}
		}
	}
}
