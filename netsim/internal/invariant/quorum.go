package invariant

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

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
