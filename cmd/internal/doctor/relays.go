package doctor

import (
	"slices"
	"strings"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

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
			r.add(Relays, severity, "no_relay", m, addRelayHint+"; then run on "+names+": starling node reach ADDRESS",
				"no relay for "+names+" (%s): %s", why, m.RelayProblem)
		case !m.Relayed || len(m.Relays) == 0:
		case len(m.Relays) == 1:
			r.add(Relays, Warning, "one_relay", m, addRelayHint, "only one relay for "+names+" (%s): the connection to the swarm depends on %s", why, m.Relays[0])
		default:
			r.add(Relays, Note, "relayed", m, "", "relays for "+names+" (%s): %s; requests may take one more hop, images between two relayed members cross the network twice, and a relayed member is not chosen as a voter",
				why, joinIDs(m.Relays, " and "))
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

func joinIDs(all []member.ID, sep string) string {
	out := make([]string, len(all))
	for i, id := range all {
		out[i] = string(id)
	}
	return strings.Join(out, sep)
}
