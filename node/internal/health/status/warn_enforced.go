package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/alertstate"
	"github.com/starling-swarm/starling/node/model"
)

// describeUnknownFreeze describes a freeze that only robots have. If the key that signed it was removed, they
// still enforce it, but no other member accepts it from them.
func describeUnknownFreeze(robots ...string) string {
	return "updates are frozen on " + robotList(robots) + ", but not on this node, for example because the key that signed the freeze was removed"
}

// warnFrozenRobots warns about the online robots that announce a freeze although this node has none.
func warnFrozenRobots(c *localCheck) {
	v := c.View
	if v.Halted || v.Roster == nil {
		return
	}
	var frozen []string
	for i, g := range c.Members {
		if g.Meta.Flags&gossip.FlagHalted == 0 || i == v.Self || !c.isOnline(v, i) || c.unfrozenWithin(c.reportGrace(i)) {
			continue
		}
		if m := v.Roster.At(i); m != nil && m.Role == member.Robot && !m.Revoked {
			frozen = append(frozen, string(m.ID))
		}
	}
	slices.Sort(frozen)
	c.warn(len(frozen) > 0, "robot_frozen", unfreezeHint, "%s", describeUnknownFreeze(frozen...)).about(frozen...)
}

// unfrozenWithin reports whether a freeze has ended so recently that gossip may still announce it.
func (sn *Snapshot) unfrozenWithin(d time.Duration) bool {
	for _, e := range slices.Backward(sn.Events) {
		if e.Kind == "halt" {
			return sn.Now.Sub(e.Time) < d
		}
	}
	return false
}

// findUnknownRelease finds the robots that run a release which this node cannot find in its trust metadata.
func findUnknownRelease(c *check) {
	c.eachReport(func(robot string, _ *model.NodeView, r *model.ReportView) {
		if r.Unlisted && !updating(r) && !c.Order.Quarantined(r.Running.Digest) { // findBlockedRelease reports a blocked one
			c.holds(robot, r.Component+"/"+r.Running.String(), alertstate.Description{
				Text: describeUnlisted(robot, r), Next: unlistedHint, Over: robot + " no longer runs an unknown release of " + r.Component,
			}).component = r.Component
		}
	})
}

const unlistedHint = "if another operator has shipped it, switch on that laptop, and run starling key merge if another warning suggests it; otherwise ship a release; if a key may have been stolen, see: starling key rotate --help"

func describeUnlisted(robot string, r *model.ReportView) string {
	return fmt.Sprintf("%s runs a release of %s (%s) that is not in this node's list of signed releases", robot, r.Component, r.Running)
}
