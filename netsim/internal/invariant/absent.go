package invariant

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/internal/format"
)

// A rolloutRobot is the state of one robot that a rollout targets.
type rolloutRobot struct {
	absent  bool // offline since before the plan was made, or revoked
	present bool // running and connected to the core
	opened  bool // has been in an open batch
	runs    bool // has committed the release and is healthy
	later   bool // switches together with others in a later wave, so it cannot replace an absent robot
}

// waitsForAbsent reports whether a rollout is blocked only by absent robots. A robot is absent if
// it is revoked or has been offline since before the plan was made. The result is true if three
// conditions hold: some robot is absent, some online robot has not been in a batch yet, and every
// robot that has been in a batch is absent or runs the release. A rollout may wait for a robot that
// went offline later or is still updating.
func waitsForAbsent(robots []rolloutRobot) bool {
	absent, next := false, false
	for _, r := range robots {
		switch {
		case r.absent:
			absent = true
		case r.opened && !(r.present && r.runs):
			return false
		case r.present && !r.opened && !r.later:
			next = true
		}
	}
	return absent && next
}

// checkWaitForAbsent checks that a rollout does not stall because of absent robots.
func (c *Checker) checkWaitForAbsent(now time.Duration, o *order.Order) []finding {
	r := o.Rollout
	if r == nil {
		return nil
	}
	if got := fmt.Sprintf("%d in %s (robots in its batches so far: %d)", r.ID, format.Stage(r), r.Opened.Count()); got != c.live.stage {
		c.live.stage, c.live.advanced = got, now
	}
	plan := c.planOf(r)
	if plan == nil {
		return nil
	}
	stands := c.canAdvance(o, plan) && waitsForAbsent(c.robotsOf(r, plan))
	if limit := stallLimit(plan.plan); c.overdue("nobody-waits-for-the-absent", "", !stands, now, max(c.live.since, c.live.advanced), limit) {
		return []finding{newFinding("nobody-waits-for-the-absent", "rollout %s made no progress for %s: it is waiting for robots that are revoked or were offline when the plan was created%s", c.live.stage, limit, human.WithCause("", c.cfg.World.NameRobots(r.Reason)))}
	}
	return nil
}

// canAdvance reports whether a rollout is in a stage that updates robots, has a quorum, and is not
// held by an operator, a halt or the plan itself.
func (c *Checker) canAdvance(o *order.Order, plan *signedPlan) bool {
	r, p := o.Rollout, plan.plan
	c.mu.Lock()
	paused := c.paused[keyOf(r)]
	c.mu.Unlock()
	held := r.Status == order.Held && (paused || r.Code() == cause.RolloutGateFailed || p.LeaseSeconds > 0 || p.CanaryGate.OnPass == rollout.Hold || p.WaveGate.OnPass == rollout.Hold || len(p.Metrics) > 0)
	return (r.Status == order.Running || r.Status == order.Held) && !held && r.Stage > order.HIL && !c.cfg.World.Halted() && !c.windowClosed(o) &&
		len(c.connectedVoters(&o.Electorate)) >= quorumOf(len(o.Electorate.Voters))
}

// robotsOf returns the state of the robots that a plan targets, except for skipped robots.
func (c *Checker) robotsOf(r *order.Rollout, plan *signedPlan) (list []rolloutRobot) {
	core := lists.Set(c.live.core)
	c.mu.Lock()
	skipped := c.skipped[keyOf(r)]
	c.mu.Unlock()
	for _, robot := range c.robots() {
		v := robot.LastView()
		if v == nil || !plan.eligible.Minus(skipped).Has(int(v.Self)) {
			continue
		}
		x := rolloutRobot{present: core[robot], opened: member.Set(r.Opened).Has(int(v.Self))}
		x.later = plan.plan.Choice.Together.Has(int(v.Self)) && (r.Stage == order.Canary || int(r.Wave) < len(plan.cohorts)-1)
		starts, off := plan.off[robot]
		x.absent = c.cfg.World.Revoked(robot.Name) || (off && starts == robot.Starts())
		for _, p := range robot.Payloads {
			if p.Component == r.Component && x.present && x.opened {
				x.runs = p.State().Committed == r.Release && !p.Unhealthy()
			}
			// A robot that is revoked during its trial cannot be skipped at once, and its silence fails the gate.
			if r.Status == order.Held && c.revokedDuringTrial(p, r.Release) {
				x.absent = false
			}
		}
		if x.absent && r.Stage == order.Canary && plan.isIrreplaceable(int(v.Self)) {
			x.absent, x.opened = false, true
		}
		list = append(list, x)
	}
	return list
}

// isIrreplaceable reports whether a robot is a canary that the operator has named, or whose variant no online
// robot could test when the plan was made.
func (p *signedPlan) isIrreplaceable(robot int) bool {
	named := p.plan.Choice.First.Has(robot) && p.plan.Choice.Substitutes.Count() == 0
	covered := slices.ContainsFunc(p.present.All(), func(i int) bool { return p.variants[i] == p.variants[robot] })
	return p.cohorts[0].Has(robot) && (named || !covered)
}

// OnRevoke records that an operator has revoked a member.
func (c *Checker) OnRevoke(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.machine(name); m != nil {
		for _, p := range m.Payloads {
			c.historyOf(p).revokedAt = c.now()
		}
	}
}

// revokedDuringTrial reports whether a payload has run a release, but its robot was revoked before it
// could report the commit.
func (c *Checker) revokedDuringTrial(p *Payload, release manifest.Ref) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.historyOf(p)
	if h.revokedAt == 0 || !slices.Contains(p.State().Ran, release.Digest) {
		return false
	}
	committed := h.release(release.Digest).from
	return committed == 0 || committed+reportDelay > h.revokedAt
}

// longOffline returns the robots that have been offline for so long that every member must have
// noticed.
func (c *Checker) longOffline() (names []string) {
	robots := c.robots()
	for _, r := range robots {
		if !r.WasOn(limitsOf(c.cfg.Profile, len(robots)).members) {
			names = append(names, r.Name)
		}
	}
	return names
}

// absentCanaries checks the canaries of a rollout's first batch. It returns a finding for a canary
// that has been offline for a long time, if an online robot of the same model could have been
// selected instead. If the operator has named the canaries, it checks nothing.
func (c *Checker) absentCanaries(r *order.Rollout) (list []finding) {
	plan := c.planOf(r)
	if plan == nil || r.Stage != order.Canary || r.Batch != 1 || len(plan.plan.Choice.First) > 0 {
		return nil
	}
	c.reachIf(len(plan.longOffline) > 0, "canaries-are-present")
	others := c.cfg.World.Names(plan.present.Minus(r.Opened).Minus(plan.cohorts[0]))
	for _, name := range c.cfg.World.Names(r.Open) {
		robot := c.machine(name)
		if !slices.Contains(plan.longOffline, name) || robot.Node() != nil {
			continue
		}
		if i := slices.IndexFunc(others, func(o string) bool { return c.machine(o).Model == robot.Model }); i >= 0 {
			list = append(list, newFinding("canaries-are-present", "%s is a canary of rollout %d although it has long been offline and %s is online", name, r.ID, others[i]))
		}
	}
	return list
}
