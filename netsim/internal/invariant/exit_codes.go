package invariant

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// OnShipSucceeded checks a command that has waited for the rollout r and exits with 0. v is the view of
// its node. Every robot of the rollout must have committed the release.
func (c *Checker) OnShipSucceeded(v *node.View, r *node.RolloutView) {
	rel := c.release(r.Release.Digest)
	digest, err := manifest.ParseDigest(r.Plan)
	c.mu.Lock()
	plan := c.plans[digest]
	c.mu.Unlock()
	if rel == nil || err != nil || plan == nil { // the rollout is from another operator's history
		return
	}
	c.cfg.World.Exercised("exit-code-is-true")
	for _, who := range v.Roster.Robots() {
		if robot := c.honestRobot(who); robot != nil && plan.expects(who, rel) {
			switch runs, ran := c.hasCommitted(robot, r.Component, rel.ref()); {
			case runs && plan.updates[robot.payload(r.Component)] != nil:
				c.confirmUpdate(robot.payload(r.Component), plan.updates[robot.payload(r.Component)])
			case !runs && !ran:
				c.report([]finding{newFinding("exit-code-is-true", "ship on %s has succeeded, but %s has never run %s", v.ID, who.ID, rel.Version)})
			}
		}
	}
}

// OnRollbackSucceeded checks a command that has rolled releases back and exits with 0. v is the view of
// its node, and began is the time of the rollback. No robot may run one of the releases, or start it at
// its next boot, unless an operator has shipped that release again since then.
func (c *Checker) OnRollbackSucceeded(v *node.View, component string, releases []manifest.Ref, began time.Time) {
	c.cfg.World.Exercised("exit-code-is-true")
	releases = slices.DeleteFunc(slices.Clone(releases), func(r manifest.Ref) bool { return c.shippedAgain(r, began) })
	for _, who := range v.Roster.Robots() {
		robot := c.honestRobot(who)
		if robot == nil {
			continue
		}
		for _, p := range robot.Payloads {
			s := p.State()
			if s.Running.IsZero() && !s.Trial {
				s.Running = s.Committed
			}
			if p.Component == component && slices.Contains(releases, s.Running) {
				c.report([]finding{newFinding("exit-code-is-true", "rollback on %s has succeeded, but %s runs %s", v.ID, who.ID, s.Running.Version)})
			}
		}
	}
}

// shippedAgain reports whether a rollout of a blocked release has started, with a plan that an operator
// proposed after the given time.
func (c *Checker) shippedAgain(release manifest.Ref, after time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, x := range c.orders.rollouts {
		p := c.plans[x.last.Rollout.Plan]
		if p != nil && p.plan.Release == release && p.plan.DespiteQuarantine && p.shipped.After(after) {
			return true
		}
	}
	return false
}

// honestRobot returns the machine of a member, or nil if there is none or an adversary has controlled it.
func (c *Checker) honestRobot(who member.Member) *Machine {
	if c.wasAdversary(string(who.ID)) {
		return nil
	}
	return c.machine(string(who.ID))
}

// expects reports whether a robot must run the plan's release once the rollout has completed. p may be nil.
func (p *signedPlan) expects(who member.Member, rel *release) bool {
	return rel.For(who.Labels) != nil && who.Labels[member.PinLabel(rel.Component)] == "" && (p == nil || p.includes(who.Index))
}
