package rollout

import (
	"slices"

	"github.com/starling-swarm/starling/gossip/member"
)

// A robot may have several computers, each of which is a member (Choice.Computers). They share a stage and
// a batch, and the batch may include one of them that is a voter. Each computer still switches, fails and is
// deferred on its own. Elsewhere in this package, "robot" means one member.

// checkComputers reports a list that is not canonical, or that has a computer in two robots.
func (c *Choice) checkComputers(bad func(string, ...any)) {
	seen := map[member.Index]bool{}
	for n, robot := range c.Computers {
		if len(robot) < 2 || !slices.IsSorted(robot) || n > 0 && c.Computers[n-1][0] >= robot[0] {
			bad("the robots with several computers are unsorted, or one has a single computer")
			return
		}
		for _, i := range robot {
			if seen[i] || int(i) >= member.MaxMembers {
				bad("computer %d belongs to two robots, or is out of range", i)
				return
			}
			seen[i] = true
		}
	}
}

// computersOf returns member i, and the other computers of its robot.
func (c *Choice) computersOf(i member.Index) member.Set {
	for _, robot := range c.Computers {
		if slices.Contains(robot, i) {
			return setOf(robot...)
		}
	}
	return setOf(i)
}

// WholeRobots returns the members in set, and the other computers of their robots.
func (c *Choice) WholeRobots(set member.Set) member.Set {
	for _, robot := range c.Computers {
		if slices.ContainsFunc(robot, func(i member.Index) bool { return set.Has(int(i)) }) {
			set = union(set, setOf(robot...))
		}
	}
	return set
}
