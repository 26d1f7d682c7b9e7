package status

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

// discoveryGrace is how long after its start a node shows no warning about unreachable members.
const discoveryGrace = 15 * time.Second

// leaderlessWarnAfter is how long a quorum may be reachable without a leader before a warning is
// shown. An election takes only seconds.
const leaderlessWarnAfter = time.Minute

// A LeaderlessTimer measures how long a reachable quorum has had no leader. The zero value is ready
// to use.
type LeaderlessTimer struct{ since atomic.Pointer[time.Time] }

// Observe records the state of the quorum. It returns how long the quorum has been continuously
// observed without a leader, or 0 if there is a leader or no quorum.
func (d *LeaderlessTimer) Observe(q *model.Quorum, now time.Time) time.Duration {
	if !q.OK || q.Leader != "" {
		d.since.Store(nil)
		return 0
	}
	since := d.since.Load()
	if since == nil {
		since = &now
		d.since.Store(since)
	}
	return now.Sub(*since)
}

// warnLeaderless warns when a quorum is online but elects no leader. This happens when gossip
// reaches each voter, possibly through other members, but the voters cannot connect to each other.
func warnLeaderless(m *Machine, s *model.Status, warn warnFunc) {
	if m.Leaderless < leaderlessWarnAfter {
		return
	}
	on := voterNames(&s.Quorum, func(w model.Voter) bool { return w.Alive })
	warn(true, "no_leader", "turn off client isolation on the Wi-Fi access point, and open TCP port "+strconv.Itoa(int(m.Address.Control))+" in the voters' firewalls",
		"no rollout can start or advance: the voters %s are online but have elected no leader, so they probably cannot connect to each other", strings.Join(on, ", "))
}

// warnNetwork warns when the node has no network, lacks a relay, or cannot reach any other member.
func (sn *Snapshot) warnNetwork(m *Machine, s *model.Status, warn warnFunc) {
	if m.NoNetwork {
		warn(true, "no_network", "connect this machine by cable or Wi-Fi; installed programs keep running meanwhile", "this machine has no network connection: no interface has both a link and an address")
		return
	}
	if m.Alone && mayBeAlone(sn.View, s) {
		return
	}
	if lost := sn.lostRelays(sn.View.Self); len(lost) > 0 && (m.Alone || m.Relay.Reachability == network.OutboundOnly) {
		warn(true, "no_relay", "check this machine's uplink; "+lostRelayHint(lost)+"; if a relay's address has changed, run: starling node reach ADDRESS",
			"this node is cut off from the swarm, because it has no relay: %s or unreachable from here", wording.DescribeLostRelays(lost))
		return
	}
	if m.Relay.Reachability == network.OutboundOnly && m.Relay.Problem != "" {
		warn(true, "no_relay", "switch on a member that accepts connections, or update Starling on it; if its address has changed, run: starling node reach ADDRESS",
			"other members cannot connect to this node (NAT or a firewall), and it has no relay, so they see it as offline; last attempt: %s", m.Relay.Problem)
		return
	}
	if !m.Alone || sn.justStarted() {
		return
	}
	self, all, text := m.Address, m.Unreachable, ""
	for i, why := range all {
		if slices.Index(all, why) == i { // in the order of the addresses, each reason once
			tried := lists.Count(all, func(other string) bool { return other == why })
			text += fmt.Sprintf("; at %d of %d known addresses, the machine %s", tried, len(all), why)
		}
	}
	warn(true, "alone", fmt.Sprintf("check that other members are switched on and on the same network, and that ports %d (UDP and TCP), %d and %d (TCP) are open (starling doctor tests them); then, with the address of any member, run: starling node reach ADDRESS", self.Gossip, self.Bulk, self.Control),
		"this node (%s) cannot reach any other member (0 of %d)%s", self.Host, s.Members.Total-1, text)
}

func (sn *Snapshot) lostRelays(i member.Index) []member.ID {
	if sn.LostRelays == nil {
		return nil
	}
	return sn.LostRelays(i)
}

func lostRelayHint(relays []member.ID) string {
	return "check the power and the network connection of " + wording.JoinRelays(relays)
}

// warnLostRelays warns about the members that are cut off because their relays are offline.
func warnLostRelays(c *localCheck) {
	if c.View.Roster == nil || c.status.Warns("no_network", "no_relay", "revoked", "turned_away") {
		return
	}
	var outages [][]member.ID
	cutOff := map[string][]string{}
	isMissed := func(id member.ID) bool {
		m := c.View.Roster.ByID(id)
		return m == nil || !c.status.MayBeOffline(m.Role.String())
	}
	for _, m := range c.View.Roster.Members {
		if g, heard := c.Members[m.Index]; m.Revoked || m.Role == member.Operator || m.Index == c.View.Self || heard && g.State != gossip.Dead {
			continue
		}
		if lost := c.lostRelays(m.Index); len(lost) > 0 && (isMissed(m.ID) || slices.ContainsFunc(lost, isMissed)) {
			key := wording.JoinRelays(lost)
			if cutOff[key] = append(cutOff[key], string(m.ID)); len(cutOff[key]) == 1 {
				outages = append(outages, lost)
			}
		}
	}
	for _, lost := range outages {
		names := cutOff[wording.JoinRelays(lost)]
		c.warn(true, "relay_offline", lostRelayHint(lost)+"; to tolerate a failure, make another member reachable from outside",
			"%s, so %s cannot be reached, but may still be running", wording.DescribeLostRelays(lost), robotList(names)).about(names...)
	}
}

// warnRevoked warns that this machine is revoked. There are two signs of that: this node's roster
// shows the revocation, or other members reject this node's requests as they would reject a revoked
// machine's. The second sign is needed because a revoked node rarely has the roster that revokes
// it. The node must have signed that roster itself, or received it from a member that had not
// applied it yet.
func (sn *Snapshot) warnRevoked(v *verified.View, m *Machine, warn warnFunc) {
	const lost = "; commands run here do not affect the swarm, and the status shown here is out of date"
	subject := "this machine"
	if sn.OperatorNode {
		subject = "this laptop or its operator"
	}
	if v.Me() == nil {
		warn(true, "revoked", wording.RejoinHint(sn.OperatorNode), "%s was revoked and is no longer a member of the swarm"+lost, subject)
		return
	}
	names := lists.Map(m.RefusedBy, v.NameOf)
	slices.Sort(names)
	warn(len(names) > 0, "turned_away", wording.RejoinHint(sn.OperatorNode), "%s was probably revoked: the reachable members (%s) reject its requests"+lost, subject, robotList(names))
}

// warnRelayedVoters warns about voters that are online only through relays.
func warnRelayedVoters(c *localCheck) {
	names := voterNames(&c.status.Quorum, func(w model.Voter) bool {
		return c.Members[w.Index].Relayed && c.Members[w.Index].State <= gossip.Suspect
	})
	next := "a robot or base station that accepts connections replaces such a voter within 5 to 10 minutes; if there is none, add one, or return the voter to the network of the other voters"
	if c.status.Quorum.Fixed {
		next = "return the voter to the network of the robots, or choose voters that accept connections: starling voters set NAME"
	}
	c.warn(len(names) > 0 && !policy.LaptopsTakeTurns(c.View.Roster, c.View.Electorate), "voter_relayed", next,
		"these voters are online only through relays, so decisions depend on those relays: %s", robotList(names))
}
