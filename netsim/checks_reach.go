package netsim

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// reachWindow is how long ago a robot that moves may have parted from the voter that let
// it switch, or that voter may have lost its power: so long a message may be on its way
// where the channel is full.
const reachWindow = 5 * time.Second

// voters are the machines of the voters that a view names, but its own.
func (c *checks) voters(v *node.View) (list []*machine) {
	for _, seat := range v.Electorate.Voters {
		if seat.Member == v.Self || int(seat.Member) >= len(v.Roster.Members) {
			continue
		}
		if voter := c.w.machineNamed(string(v.Roster.Members[seat.Member].ID)); voter != nil {
			list = append(list, voter)
		}
	}
	return list
}

// reached are the voters but m itself that m and they reach each other.
func (c *checks) reached(m *machine, v *node.View) (list []*machine) {
	for _, voter := range c.voters(v) {
		if c.w.net.Reach(m.host.Index(), voter.host.Index()) && c.w.net.Reach(voter.host.Index(), m.host.Index()) {
			list = append(list, voter)
		}
	}
	return list
}

// noteReachable notes which robots that wait for permission to switch have a voter in
// reach that does not know more than they.
func (c *checks) noteReachable(now time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.w.allRobots() {
		v := r.view()
		if v == nil || v.Electorate == nil || v.Roster == nil || !c.w.awaitsPermission(r) {
			continue
		}
		for _, voter := range c.reached(&r.machine, v) {
			if u := voter.view(); u == nil || !v.Pointer().Before(u.Pointer()) {
				c.voterReachable[&r.machine] = now
			}
		}
	}
}

// awaitsPermission reports whether a payload of r waits for permission to switch.
func (w *World) awaitsPermission(r *robot) bool {
	for _, p := range r.parts {
		if w.observer.phaseOf(p) == member.Armed.String() {
			return true
		}
	}
	return false
}

// weakLoss is from which share of lost packets on a link may well be why something did not come about.
const weakLoss = 0.2

// withWeakLink adds to what did not come about at last that the core hangs together by a weak link, if it does.
func (c *checks) withWeakLink(list []finding) []finding {
	if len(list) == 0 {
		return nil
	}
	if near, far, loss := c.w.net.Weakest(c.live.core[0].host.Index()); loss >= weakLoss {
		for i := range list {
			list[i].detail += fmt.Sprintf("; the best way to %s is from %s and loses %.0f %% of its packets: if distance is why, bring them closer, or put a base node between them", far, near, 100*loss)
		}
	}
	return list
}
