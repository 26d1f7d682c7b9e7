package status

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// leaderlessFor is how long enough voters may be there without a leader before that is a
// warning: an election takes seconds.
const leaderlessFor = time.Minute

// A drought is how long no voter has led although enough are there. The zero value is none.
type LeaderlessTimer struct{ since atomic.Pointer[time.Time] }

// Observe is how long it has, as far as somebody has looked.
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

// warnLeaderless says why voters that are on cannot agree: each is heard, by way of others
// perhaps, and they do not reach each other.
func warnLeaderless(m *Machine, s *model.Status, warn warnFunc) {
	if m.Leaderless < leaderlessFor {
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

// findingTime is how long a node that has just started looks for others before it says
// that it is alone.
const findingTime = 15 * time.Second

// warnNetwork says why a node has no way to others, and what to do.
func (sn *Snapshot) warnNetwork(m *Machine, s *model.Status, warn warnFunc) {
	if m.NoNetwork {
		warn(true, "no_network", "connect it: a cable, or Wi-Fi; what is installed here goes on running", "this machine has no network: no interface has a link and an address")
		return
	}
	if !m.Alone || sn.Now.Sub(sn.Started) < findingTime {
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

// warnRevoked says to a machine that was revoked why it finds nobody. It may have got the roster that
// says so from a member that had not taken it yet, or have made it itself.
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
	warn(len(names) > 0, "turned_away", model.RejoinHint(sn.OperatorNode), "%s, as it seems: the members within reach (%s) take it for a stranger"+lost, what, text.Clip(strings.Join(names, " "), 100))
}
