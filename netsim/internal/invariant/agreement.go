package invariant

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// agreementRounds is the deadline for agreement, in multiples of the time to distribute an order: once
// for the documents of both sides, and once for their merge.
const agreementRounds = 2

// disagreement names a document in which two views differ, or returns "". Without a quorum, members
// may hold trust metadata and rosters that the voters have yet to accept.
func disagreement(a, b *node.View, quorum bool) string {
	switch {
	case a.GenesisRef != b.GenesisRef:
		return "bootstraps"
	case !quorum:
	case a.Trust.Ref() != b.Trust.Ref():
		return "trust metadata"
	case a.RosterRef != b.RosterRef:
		return "member lists"
	}
	return ""
}

// splitAtFork treats a fork of the root chain like a partition, while an operator's status requests the
// owner's signature that joins it. The core is then the side with the most members.
func (c *Checker) splitAtFork(connected []*Machine) (core, others []*Machine) {
	if !c.cfg.MaySplit {
		return connected, nil
	}
	roots, longest := map[*Machine][][]byte{}, [][]byte(nil)
	for _, m := range connected {
		if v := m.View(); v != nil && v.Trust != nil {
			roots[m] = v.Trust.Bundle().Roots
		}
		if len(roots[m]) > len(longest) {
			longest = roots[m]
		}
	}
	for _, m := range connected {
		if slices.EqualFunc(roots[m], longest[:len(roots[m])], bytes.Equal) {
			core = append(core, m)
		} else {
			others = append(others, m)
		}
	}
	switch {
	case len(others) == 0 || !slices.ContainsFunc(connected, requestsMerge):
		return connected, nil
	case len(others) > len(core):
		return others, core
	}
	return core, others
}

// requestsMerge reports whether m is an operator's node whose status requests "starling key merge".
func requestsMerge(m *Machine) bool {
	n, v := m.Node(), m.View()
	return n != nil && v != nil && v.Me() != nil && v.Me().Role == member.Operator && n.Status().Warns("merge_unsigned")
}

// checkAgreement checks that the members of the core have the same documents. checkOrderSpread covers the
// orders within one generation.
func (c *Checker) checkAgreement(now time.Duration, o *order.Order, within limits) (list []finding) {
	quorum, limit := len(c.connectedVoters(&o.Electorate)) >= quorumOf(len(o.Electorate.Voters)), agreementRounds*within.order
	var views []*node.View
	for _, m := range c.live.core {
		if v := m.View(); v != nil {
			views = append(views, v)
		}
	}
	split := ""
	for _, v := range views {
		if what := disagreement(views[0], v, quorum); what != "" {
			split = fmt.Sprintf("%s and %s have different %s", views[0].ID, v.ID, what)
		}
	}
	if c.overdue("members-agree", "", split == "", now, c.live.since, limit) {
		list = append(list, newFinding("members-agree", "%s, although they have been connected for %s", split, limit))
	}
	for _, m := range c.live.core {
		n, v := m.Node(), m.View()
		if n == nil || v == nil || v.Order == nil || v.Me() == nil || v.Me().Role != member.Operator {
			continue
		}
		why := updateObstacle(v, views)
		c.reachIf(why != "", "healthy-can-update")
		honest := why == "" || node.Assess(n.Status(), n.Nodes().Nodes).Verdict != node.VerdictHealthy
		if c.overdue("healthy-can-update", m.Name, honest, now, c.live.since, within.order) {
			list = append(list, newFinding("healthy-can-update", "%s has reported a healthy swarm for %s, but %s", m.Name, within.order, why))
		}
	}
	return list
}

// updateObstacle describes why a release that an operator signs now would not reach all the given members,
// or returns "".
func updateObstacle(operator *node.View, members []*node.View) string {
	if operator.Order.Trust != operator.Trust.Ref() || operator.Order.Roster != operator.RosterRef {
		return "the voters have not accepted its trust metadata or its member list"
	}
	for _, v := range members {
		if v.Alarm != "" {
			return fmt.Sprintf("%s has suspended updates: %s", v.ID, v.Alarm)
		}
		if what := disagreement(operator, v, true); what != "" {
			return fmt.Sprintf("it and %s have different %s", v.ID, what)
		}
	}
	return ""
}
