package invariant

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// reachWindow is how long a message may be in flight on a saturated channel. The voter that
// permitted a switch may have moved out of range or lost power that long ago.
const reachWindow = 5 * time.Second

// voters returns the machines of the voters in a view, except for the view's own member.
func (c *Checker) voters(v *node.View) (list []*Machine) {
	for _, seat := range v.Electorate.Voters {
		if seat.Member == v.Self || int(seat.Member) >= len(v.Roster.Members) {
			continue
		}
		if voter := c.machine(string(v.Roster.Members[seat.Member].ID)); voter != nil {
			list = append(list, voter)
		}
	}
	return list
}

// reachableVoters returns the other voters with which m has two-way connectivity.
func (c *Checker) reachableVoters(m *Machine, v *node.View) []*Machine {
	return lists.Filter(c.voters(v), func(voter *Machine) bool { return c.connected(m, voter) })
}

// connected reports whether two machines have two-way connectivity.
func (c *Checker) connected(a, b *Machine) bool {
	return c.cfg.Network.Reach(a.Host, b.Host) && c.cfg.Network.Reach(b.Host, a.Host)
}

// noteReachable records when each robot that is waiting for permission to switch could last reach a
// voter able to grant it. A voter can grant permission if its order is not newer than the robot's
// order.
func (c *Checker) noteReachable(now time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.robots() {
		v := r.View()
		if v == nil || v.Electorate == nil || v.Roster == nil || !slices.ContainsFunc(r.Payloads, (*Payload).Armed) {
			continue
		}
		if v.Votes() && c.connectedSeats(r, v) < quorumOf(len(v.Electorate.Voters)) {
			c.rollbacks.noQuorumAt = now
		}
		c.noteReachableFrom(r, now)
	}
}

// noteReachableFrom is noteReachable for one robot. The caller holds mu.
func (c *Checker) noteReachableFrom(r *Machine, now time.Duration) {
	v := r.View()
	if v == nil || v.Electorate == nil || v.Roster == nil {
		return
	}
	for _, voter := range c.reachableVoters(r, v) {
		if u := voter.View(); u == nil || !PositionOf(v).Before(PositionOf(u)) {
			c.voterReachable[r] = now
		}
	}
}

// weakLoss is the packet loss rate from which a link is a likely cause of a liveness violation.
const weakLoss = 0.2

// withWeakLink adds a hint to liveness findings if the largest connected group (see Core) depends
// on a lossy link to stay connected.
func (c *Checker) withWeakLink(list []finding) []finding {
	if len(list) == 0 {
		return nil
	}
	if near, far, loss := c.cfg.Network.Weakest(c.live.core[0].Host); loss >= weakLoss {
		for i := range list {
			list[i].detail += fmt.Sprintf("; the best link to %s is from %s and loses %.0f%% of its packets: if distance is the cause, move the two machines closer, or add a base station between them", far, near, 100*loss)
		}
	}
	return list
}

// An Outage is a period in which enough members to be the voters were on, but the swarm had no
// quorum.
type Outage struct{ From, Length time.Duration }

// LongestOutage returns the longest Outage so far.
func (c *Checker) LongestOutage() Outage {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.longestOutage
}

// measureOutage extends or ends the current outage.
func (c *Checker) measureOutage(now time.Duration) {
	on := slices.DeleteFunc(slices.Clone(c.machines()), func(m *Machine) bool { return !m.Up() })
	eligible, voting, led := 0, 0, false
	o := c.orderOf(on)
	for _, m := range on {
		l, v := m.Node(), m.View()
		if l == nil || v == nil || v.Me() == nil || o == nil {
			continue
		}
		if !v.Me().NoVote && v.Me().Role != member.Operator {
			eligible++
		}
		if o.Electorate.Has(v.Self) {
			_, leads := l.Leads()
			voting, led = voting+1, led || leads
		}
	}
	if eligible < defaultVoters || led && voting >= quorumOf(len(o.Electorate.Voters)) {
		c.live.quorumAt = now
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if from := c.live.quorumAt; now-from > c.longestOutage.Length {
		c.longestOutage = Outage{from, now - from}
	}
}
