package invariant

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/internal/confirmed"
	"github.com/starling-swarm/starling/node"
)

// This file checks the invariant update-lasts, and the rollback of single robots.

func (p *Payload) id() confirmed.Program {
	return confirmed.Program{Robot: p.Robot.Name, Component: p.Component}
}

// requestUpdates records that a plan is for the programs of its robots. v is the operator's view.
func (c *Checker) requestUpdates(s *signedPlan, v *node.View) {
	s.updates = map[*Payload]*confirmed.Update{}
	for _, who := range v.Roster.Robots() {
		if robot := c.machine(string(who.ID)); robot != nil && s.includes(who.Index) {
			if p := robot.payload(s.plan.Component); p != nil {
				s.updates[p] = c.updates.Request(p.id(), confirmed.Update{Command: "ship on " + string(v.ID)})
			}
		}
	}
}

// confirmUpdate records that the command u has succeeded with the release that p has committed.
func (c *Checker) confirmUpdate(p *Payload, u *confirmed.Update) {
	c.mu.Lock()
	earlier := slices.Clone(c.historyOf(p).good)
	c.mu.Unlock()
	c.cfg.World.Exercised("update-lasts")
	c.updates.Confirm(u, p.State().Committed, earlier)
}

// OnNothingToShip checks a ship that exits with 0 because the robots already have its files. v is the view of
// its node, and same reports whether a release has those files. The robots must not switch to any other
// release that exists already. As after any ship, an unreachable robot only needs to have committed the files.
func (c *Checker) OnNothingToShip(v *node.View, component string, robots []member.ID, same func(manifest.Ref) bool) {
	var others []manifest.Digest
	var shipped *release
	for _, l := range v.Trust.Releases() {
		switch {
		case l.Component != component:
		case same(l.Ref):
			shipped = c.release(l.Ref.Digest)
		default:
			others = append(others, l.Ref.Digest)
		}
	}
	for _, id := range robots {
		who := v.Roster.ByID(id)
		if who == nil || shipped == nil || c.honestRobot(*who) == nil || !(*signedPlan)(nil).expects(*who, shipped) {
			continue
		}
		p := c.honestRobot(*who).payload(component)
		c.cfg.World.Exercised("exit-code-is-true")
		runs := p.State().Committed
		c.mu.Lock()
		good := slices.Clone(c.historyOf(p).good)
		c.mu.Unlock()
		ran := slices.ContainsFunc(good, func(d manifest.Digest) bool { r := c.release(d); return r != nil && same(r.ref()) })
		if ran && !c.connected(c.machine(string(v.ID)), p.Robot) {
			continue
		}
		if !same(runs) {
			c.report([]finding{newFinding("exit-code-is-true", "ship on %s has nothing to ship, but %s runs %s", v.ID, id, nameOf(runs))})
		}
		c.updates.Confirm(c.updates.Request(p.id(), confirmed.Update{Command: "an unchanged ship on " + string(v.ID)}), runs, others)
	}
}

// OnRollback records that an operator requests a rollback of the swarm, which may concern any program.
func (c *Checker) OnRollback() { c.updates.End(func(confirmed.Program) bool { return true }) }

// checkUpdateKept checks that a switch does not undo a command that has succeeded. A robot may leave a
// release that is refused or has failed. The caller holds mu.
func (c *Checker) checkUpdateKept(p *Payload, v *node.View, from, to manifest.Ref) []finding {
	u := c.updates.UndoneBy(p.id(), from, to)
	if u == nil || v == nil || (machineState{p.Robot, v}).Refuses(from) || c.changes.Refusal(p.Robot.Name, from) != nil {
		return nil
	}
	rel := c.release(from.Digest)
	if fails := rel != nil && rel.isBadFor(p.Robot) || p.isSettings() && c.failsByItself(p.Robot); fails || c.harmed[p.Robot.Name] {
		return nil
	}
	return []finding{newFinding("update-lasts", "%s switches from %s to %s, although %s has succeeded and no later command concerns the robot", p.Robot.Name, from, to, u.Command)}
}

// A RobotRollback is a "rollback --only" for one program.
type RobotRollback struct {
	payload *Payload
	update  *confirmed.Update
	by      string
	from    manifest.Ref
	tried   []pair // the pairs that the program had run before
}

// OnRobotRollback records that an operator requests the rollback of one program. It returns the command,
// and a function to call if that fails. The request still counts if the robot has received it and not refused.
func (c *Checker) OnRobotRollback(p *Payload, by string) (r *RobotRollback, failed func(refused bool)) {
	s := p.State()
	r = &RobotRollback{payload: p, by: by, from: s.Committed, update: c.updates.Request(p.id(), confirmed.Update{Command: "rollback --only on " + by})}
	if s.Trial {
		r.from = s.Running
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.historyOf(p)
	before, requested := h.leftByHand, c.now()
	h.rollback = r
	h.rollsBackFrom(r.from)
	return r, func(refused bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		h.rollback = nil
		if refused || c.lastCommand[p.Robot] < requested {
			h.leftByHand = before
		}
	}
}

// rollsBackFrom sets the release that the rollback in progress must leave.
func (h *payloadHistory) rollsBackFrom(release manifest.Ref) {
	h.leftByHand, h.rollback.from, h.rollback.tried = release, release, slices.Clone(h.pairs.started)
}

// noteUpdate records a switch to the release to. The command names no release, so a rollback that is still
// on its way applies to a newer release that the swarm installs meanwhile.
func (h *payloadHistory) noteUpdate(v *node.View, component string, to manifest.Ref) {
	if h.rollback == nil || v == nil || v.Order == nil || to.Counter <= h.rollback.from.Counter {
		return
	}
	if r := v.Order.Rollout; activeIn(v.Order, component) == to || r != nil && r.Release == to {
		h.rollsBackFrom(to)
	}
}

// OnRobotRollbackSucceeded checks a "rollback --only" that exits with 0. The robot must have committed
// another release. If it has never run that release with its present values, it must have given them a trial.
func (c *Checker) OnRobotRollbackSucceeded(r *RobotRollback) {
	p, s := r.payload, r.payload.State()
	c.cfg.World.Exercised("exit-code-is-true")
	c.mu.Lock()
	h := c.historyOf(p)
	h.rollback = nil
	now, ran, least := h.pairs.current(), h.lastTrial, c.leastTrial(s.Running.Digest)
	c.mu.Unlock()
	switch {
	case s.Running == r.from || s.Trial && !p.StoppedByHand():
		c.report([]finding{newFinding("exit-code-is-true", "rollback --only on %s has succeeded, but %s has not left %s permanently", r.by, p.Robot.Name, r.from.Version)})
	case len(r.tried) > 0 && !p.StoppedByHand() && !slices.ContainsFunc(r.tried, now.equal) && ran < least:
		c.report([]finding{newFinding("exit-code-is-true", "rollback --only on %s has succeeded, but %s has committed %s with untried settings after only %s", r.by, p.Robot.Name, s.Running.Version, ran)})
	}
	c.confirmUpdate(p, r.update)
}
