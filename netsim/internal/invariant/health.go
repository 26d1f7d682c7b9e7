package invariant

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// unhealthyReportDelay is how long a committed program may fail its probes before its robot must
// report that.
const unhealthyReportDelay = time.Minute

// checkUnhealthyReported checks that a committed program that keeps failing its probes leads to a
// warning or stops the rollout.
func (c *Checker) checkUnhealthyReported(now time.Duration, o *order.Order, within limits) (list []finding) {
	limit := unhealthyReportDelay + within.order
	for _, m := range c.live.core {
		for _, p := range m.Payloads {
			s := p.State()
			ill := !s.Committed.IsZero() && s.Running == s.Committed && !s.Trial && p.Unhealthy() && !p.StoppedByHand()
			if c.overdue("sick-is-noticed", m.Name+" "+p.Component, !ill, now, c.live.since, limit) && !actedOn(o, s.Committed) && !c.isReportedUnhealthy(m.Name) {
				list = append(list, newFinding("sick-is-noticed", "%s has committed %s and has failed its health checks for %s, but neither the leader nor an operator's node reports it", m.Name, s.Committed, limit))
			}
		}
	}
	return list
}

// actedOn reports whether the swarm has stopped, quarantined or rolled back a release.
func actedOn(o *order.Order, release manifest.Ref) bool {
	r := o.Rollout
	return o.Quarantined(release.Digest) || (r != nil && r.Release == release && r.Status != order.Running && r.Status != order.Finished)
}

// isReportedUnhealthy reports whether the leader or an operator's node shows a warning about a
// robot. It considers only nodes in the largest connected group (see Core).
func (c *Checker) isReportedUnhealthy(robot string) bool {
	asked := false
	for _, m := range c.live.core {
		l, v := m.Node(), m.View()
		if l == nil || v == nil || v.Me() == nil {
			continue
		}
		if _, leads := l.Leads(); !leads && v.Me().Role != member.Operator {
			continue
		}
		if asked = true; warnsOf(l.Status(), robot) {
			return true
		}
	}
	return !asked // no node is available to show a warning
}

// warnsOf reports whether a status has a warning about a robot.
func warnsOf(s *node.Status, robot string) bool {
	return slices.ContainsFunc(s.Warnings, func(w node.Warning) bool {
		return slices.Contains(w.Robots(), robot)
	})
}

// OnHarm records that a fault has hit a robot, and that the robot's node cannot distinguish this
// fault from a bad release. Such a robot is allowed to report a good release as failed.
func (c *Checker) OnHarm(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.harmed[name] = true
}

// checkBlame checks that a robot reports a release as failed only if the release, its pair or a fault
// caused it. It also records the failure.
func (c *Checker) checkBlame(m *Machine, e node.Event) []finding {
	if e.Kind != "phase" || e.Result != member.Failed.String() {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range slices.Backward(c.built()) { // a release may have been built again with another counter
		if r.Component != e.Component || r.Version != e.Release {
			continue
		}
		here := robotRelease{m.Name, r.digest}
		if c.orders.newest != nil {
			c.failedAt[here] = c.orders.newest.Rollouts
		}
		byHand := c.historyOf(m.payload(e.Component)).leftByHand.Digest == r.digest
		if !r.isBadFor(m) && !byHand && !c.harmed[m.Name] && !c.suspects[here] {
			return []finding{newFinding("blamed-for-its-own", "%s is a good release, but %s reports it as failed: %s", r.spec.Ref(), m.Name, e.Text)}
		}
		break
	}
	return nil
}
