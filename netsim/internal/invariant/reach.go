package invariant

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/node"
)

// reachWindow is how long ago a robot that moves may have parted from the voter that let
// it switch, or that voter may have lost its power: so long a message may be on its way
// where the channel is full.
const reachWindow = 5 * time.Second

// voters are the machines of the voters that a view names, but its own.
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

// reachableVoters are the voters but m itself that m and they reach each other.
func (c *Checker) reachableVoters(m *Machine, v *node.View) (list []*Machine) {
	for _, voter := range c.voters(v) {
		if c.cfg.Network.Reach(m.Host, voter.Host) && c.cfg.Network.Reach(voter.Host, m.Host) {
			list = append(list, voter)
		}
	}
	return list
}

// noteReachable notes which robots that wait for permission to switch have a voter in
// reach that does not know more than they.
func (c *Checker) noteReachable(now time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.robots() {
		v := r.View()
		if v == nil || v.Electorate == nil || v.Roster == nil || !slices.ContainsFunc(r.Payloads, (*Payload).Armed) {
			continue
		}
		for _, voter := range c.reachableVoters(r, v) {
			if u := voter.View(); u == nil || !v.Pointer().Before(u.Pointer()) {
				c.voterReachable[r] = now
			}
		}
	}
}

// weakLoss is from which share of lost packets on a link may well be why something did not come about.
const weakLoss = 0.2

// withWeakLink adds to what did not come about at last that the core hangs together by a weak link, if it does.
func (c *Checker) withWeakLink(list []finding) []finding {
	if len(list) == 0 {
		return nil
	}
	if near, far, loss := c.cfg.Network.Weakest(c.live.core[0].Host); loss >= weakLoss {
		for i := range list {
			list[i].detail += fmt.Sprintf("; the best way to %s is from %s and loses %.0f %% of its packets: if distance is why, bring them closer, or put a base node between them", far, near, 100*loss)
		}
	}
	return list
}
