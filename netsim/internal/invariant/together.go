package invariant

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// A group is a batch of robots that must switch together.
type group struct {
	release manifest.Ref
	began   time.Duration
	due     map[*Payload]int // payloads that were ready at the first switch, with their machines' start counts
}

// groupOf returns the other payloads that must switch together with p, and the time at which their
// batch opened. The caller holds mu.
func (c *Checker) groupOf(p *Payload, s *switching) (others []*Payload, open time.Duration) {
	r := s.rollout()
	if r == nil || r.Status.Final() || c.plans[r.Plan] == nil || !c.plans[r.Plan].plan.Choice.Together.Has(int(s.me)) {
		return nil, 0
	}
	for _, robot := range c.robots() {
		v := robot.LastView()
		if v == nil || v.Self == s.me || !r.Open.Has(int(v.Self)) || !c.plans[r.Plan].plan.Choice.Together.Has(int(v.Self)) {
			continue
		}
		for _, q := range robot.Payloads {
			if q.Component == p.Component {
				others = append(others, q)
			}
		}
	}
	return others, c.orders.rollouts[keyOf(r)].openedAt
}

// outOfStep checks the first switch in a group of robots that must switch together. Until half the
// install deadline has passed, that switch is allowed only if the other robots are ready to switch.
// outOfStep returns a description of the violation, or "". It also records the ready robots, which
// must switch soon afterwards. The caller holds mu.
func (c *Checker) outOfStep(p *Payload, s *switching) string {
	others, open := c.groupOf(p, s)
	now, release := c.now(), s.to.Digest
	if len(others) == 0 || c.groupHasSwitched(p, s) {
		return ""
	}
	c.cfg.World.Exercised("in-step")
	var late []string
	g := &group{release: s.to, began: now, due: map[*Payload]int{}}
	for _, q := range others {
		switch ready := c.historyOf(q).release(release); {
		case ready.installed && q.Robot.WasOn(reachWindow): // the leader may not know yet that it has gone offline
			g.due[q] = q.Robot.Starts()
		case !q.Robot.Left(): // the group does not wait for a robot that has announced its shutdown
			late = append(late, q.Robot.Name)
		}
	}
	c.groups = append(c.groups, g)
	half := time.Duration(c.plans[s.rollout().Plan].plan.InstallDeadlineSeconds) * time.Second / 2
	if len(late) == 0 || now-open >= half-reportDelay {
		return ""
	}
	return fmt.Sprintf("%s activates %s, but other robots of its \"together\" group could not activate it: %s", s.robot, s.to, strings.Join(late, ", "))
}

// groupHasSwitched reports whether another robot of p's group has activated the release. That may have
// been in an earlier batch, whose deferred robots follow without waiting for each other. The caller holds mu.
func (c *Checker) groupHasSwitched(p *Payload, s *switching) bool {
	together := c.plans[s.rollout().Plan].plan.Choice.Together
	for _, robot := range c.robots() {
		v := robot.LastView()
		if v == nil || v.Self == s.me || !together.Has(int(v.Self)) {
			continue
		}
		for _, q := range robot.Payloads {
			if q.Component == p.Component && c.historyOf(q).release(s.to.Digest).activated {
				return true
			}
		}
	}
	return false
}

// checkGroupsFollow checks the groups of robots that must switch together. After the first robot of
// a group has switched, the other robots that were ready must switch soon.
func (c *Checker) checkGroupsFollow(now time.Duration) (list []finding) {
	c.mu.Lock()
	defer c.mu.Unlock()
	within := 2 * limitsOf(c.cfg.Profile, len(c.live.core)).leader
	for _, g := range c.groups {
		for q, starts := range g.due {
			o := c.orders.newest
			goesOn := o.Rollout != nil && o.Rollout.Release == g.release && o.Rollout.Status == order.Running && !c.cfg.World.Halted()
			switch {
			case !goesOn || c.historyOf(q).release(g.release.Digest).activated || q.Robot.Starts() != starts || !q.Robot.Up() || !slices.Contains(c.live.core, q.Robot):
				delete(g.due, q)
			case now-g.began > within:
				list = append(list, newFinding("in-step", "%s has not activated %s, although the first robot of its \"together\" group did so more than %s ago", q.Robot.Name, g.release, within))
				delete(g.due, q)
			}
		}
	}
	return list
}

// OnInstall records that a payload is ready to activate a release.
func (c *Checker) OnInstall(p *Payload, release manifest.Ref) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.historyOf(p).release(release.Digest).installed = true
	c.noteReachableFrom(p.Robot, c.now()) // it may request its switch before the next Step
}
