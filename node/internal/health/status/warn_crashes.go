package status

import (
	"maps"
	"slices"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
)

func warnOwnCrashes(c *localCheck) {
	c.warn(c.machine.Crashes > 0, "node_crashed", "to collect the stack trace for a bug report, run: starling preserve "+string(c.View.ID),
		"the node has crashed %s in the last 24 hours", human.Count(c.machine.Crashes, "time"))
}

func warnRobotCrashes(c *localCheck) {
	if !c.watchesSwarm() || c.View.Roster == nil {
		return
	}
	counts := map[string]int{}
	for _, r := range c.Health.All() {
		if m := c.View.Roster.At(r.Robot); m != nil && !m.Revoked && m.Role == member.Robot && r.Robot != c.View.Self && r.NodeCrashes() > 0 {
			counts[string(m.ID)] = max(counts[string(m.ID)], r.NodeCrashes())
		}
	}
	if len(counts) == 0 {
		return
	}
	robots, total := slices.Sorted(maps.Keys(counts)), 0
	for _, n := range counts {
		total += n
	}
	c.warn(true, "robot_node_crashed", "to collect the stack trace for a bug report, run: starling preserve "+robots[0],
		"Starling has crashed %s on %s in the last 24 hours", human.Count(total, "time"), robotList(robots)).about(robots...)
}
