package status

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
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
	var on []string
	for _, w := range s.Quorum.Voters {
		if w.Alive {
			on = append(on, string(w.ID))
		}
	}
	self := m.Address
	warn(true, "no_leader", "have the access point pass packets between its clients (client isolation off), and firewalls port "+strconv.Itoa(int(self.Control))+" (TCP)",
		"nothing new can start: %s are on and none of them leads, so they do not reach each other", strings.Join(on, ", "))
}

// warnNetwork warns when the node has no network or cannot reach any other member.
func (sn *Snapshot) warnNetwork(m *Machine, s *model.Status, warn warnFunc) {
	if m.NoNetwork {
		warn(true, "no_network", "connect it: a cable, or Wi-Fi; what is installed here goes on running", "this machine has no network: no interface has a link and an address")
		return
	}
	if !m.Alone || sn.Now.Sub(sn.Started) < discoveryGrace {
		return
	}
	self := m.Address
	tried := map[string]int{}
	all := m.Unreachable
	for _, why := range all {
		tried[why]++
	}
	text := ""
	for _, why := range all { // in the order of the addresses, each reason once
		if tried[why] > 0 {
			text += fmt.Sprintf("; %d of %d known addresses: %s", tried[why], len(all), why)
			tried[why] = 0
		}
	}
	warn(true, "alone", fmt.Sprintf("see that others are on and in the same network, and that ports %d (UDP and TCP), %d and %d (TCP) are open between them; then, with the address of one: starling node reach ADDRESS", self.Gossip, self.Bulk, self.Control),
		"none of the %d other members is heard from here (%s)%s", s.Members.Total-1, self.Host, text)
}

// warnRevoked warns that this machine is revoked. There are two signs of that: this node's roster
// shows the revocation, or other members reject this node's requests as they would reject a revoked
// machine's. The second sign is needed because a revoked node rarely has the roster that revokes
// it. The node must have signed that roster itself, or received it from a member that had not
// applied it yet.
func (sn *Snapshot) warnRevoked(v *verified.View, m *Machine, warn warnFunc) {
	const lost = "; the others hear nothing that is done here, and what it shows of the swarm is old"
	what := "this machine was revoked"
	if sn.OperatorNode {
		what = "this laptop was revoked, or its operator taken out"
	}
	if v.Me() == nil {
		warn(true, "revoked", model.RejoinHint(sn.OperatorNode), "%s, as it has heard: it is no member of the swarm any more"+lost, what)
		return
	}
	var names []string
	for _, i := range m.RefusedBy {
		names = append(names, v.NameOf(i))
	}
	slices.Sort(names)
	warn(len(names) > 0, "turned_away", model.RejoinHint(sn.OperatorNode), "%s, as it seems: the members within reach (%s) take it for a stranger"+lost, what, human.Clip(strings.Join(names, " "), 100))
}
