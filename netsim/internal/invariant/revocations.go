package invariant

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// revocations tracks the members that operators have revoked.
type revocations struct {
	all     []*revocation
	removed []*Machine // operators whose key an owner has removed
}

type revocation struct {
	member  *member.Member
	by      *Machine
	knownTo map[*Machine]bool // the machines that have enforced it
}

// OnRevocation records that an operator's command has revoked a member.
func (c *Checker) OnRevocation(by *Machine, m *member.Member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if rs := &c.revocations; !slices.Contains(rs.removed, by) {
		rs.all = append(rs.all, &revocation{m, by, map[*Machine]bool{by: true}})
	}
}

// OnOperatorRemoved records that an owner with view v has removed an operator's key. A revocation that only
// this key has signed need not last.
func (c *Checker) OnOperatorRemoved(m *Machine, v *node.View) {
	c.mu.Lock()
	defer c.mu.Unlock()
	rs := &c.revocations
	rs.removed = append(rs.removed, m)
	rs.all = slices.DeleteFunc(rs.all, func(r *revocation) bool { return r.by == m && v.Member(r.member.Key) != nil })
}

// checkRevocationsKept checks that a machine does not accept a member again that it has seen revoked. The
// caller holds mu.
func (c *Checker) checkRevocationsKept(m *Machine, v *node.View) (list []finding) {
	if v.Roster == nil || c.badDisks[m.Name] {
		return nil
	}
	for _, r := range c.revocations.all {
		if slices.ContainsFunc(v.Roster.Members, func(x member.Member) bool { return x.Key == r.member.Key && x.Revoked }) {
			r.knownTo[m] = true
		} else if r.knownTo[m] && v.Member(r.member.Key) != nil && v.ID != r.member.ID {
			list = append(list, newFinding("revocation-lasts", "%s accepts %s again, which %s has revoked", m.Name, r.member.ID, r.by.Name))
		}
		c.reachIf(r.knownTo[m], "revocation-lasts")
	}
	return list
}

// checkRevocationsSpread checks that the whole core enforces each revocation that one of its members has.
func (c *Checker) checkRevocationsSpread(now time.Duration, within limits) (list []finding) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, r := range c.revocations.all {
		var accepting []string
		known := false
		for _, m := range c.live.core {
			known = known || r.knownTo[m] && !c.badDisks[m.Name]
			if v := m.View(); v != nil && v.Member(r.member.Key) != nil {
				accepting = append(accepting, m.Name)
			}
		}
		if limit := agreementRounds * within.order; c.overdue("revocation-lasts", fmt.Sprint(i), !known || len(accepting) == 0, now, c.live.since, limit) {
			list = append(list, newFinding("revocation-lasts", "the nodes %v still accept %s after %s, although %s has revoked it", accepting, r.member.ID, limit, r.by.Name))
		}
	}
	return list
}

// isExcluded reports whether an operator has revoked the member, and a running member enforces that.
func (c *Checker) isExcluded(m *Machine, key envelope.Key) bool {
	return c.cfg.World.Revoked(m.Name) && slices.ContainsFunc(c.machines(), func(other *Machine) bool {
		v := other.View()
		return v != nil && v.Member(key) == nil && !c.cfg.World.Revoked(other.Name)
	})
}
