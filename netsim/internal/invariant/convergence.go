package invariant

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/internal/format"
)

// unsettled describes why a payload is not settled, or returns "" if it is settled. A settled
// payload is not on trial and runs its committed release. If the argument wanted is true, the
// payload must also run the active release, and the argument active says whether it does. The
// argument want is the name of the active release, for use in the message.
func unsettled(s PayloadState, active, wanted bool, want string) string {
	switch {
	case s.Trial && !(s.Running.IsZero() && s.Committed.IsZero()) || s.OutOfService: // a failed first installation only stops
		return "is on trial with " + s.Running.Version
	case s.Running != s.Committed:
		return "runs " + nameOf(s.Running) + ", but has committed " + nameOf(s.Committed)
	case active || !wanted:
		return ""
	}
	return "runs " + s.Running.Version + " instead of " + want
}

// Transition describes why the payload is between two releases. It is empty if the payload runs
// the release that it has committed.
func (s PayloadState) Transition() string { return unsettled(s, true, false, "") }

// nameOf returns the version of a release, or "nothing".
func nameOf(r manifest.Ref) string {
	if r.IsZero() {
		return "nothing"
	}
	return r.Version
}

// checkConvergence checks that a running rollout does not stall. After the rollout has ended, it
// checks that all robots in the largest connected group (see Core) end up on the active release.
func (c *Checker) checkConvergence(now time.Duration, o *order.Order, within limits) (list []finding) {
	since := max(c.live.since, c.live.moved)
	if r := o.Rollout; r != nil && !r.Status.Final() {
		plan := c.planOf(r)
		waits := r.Status == order.Running && r.Stage > order.HIL && plan != nil && len(c.connectedVoters(&o.Electorate)) >= quorumOf(len(o.Electorate.Voters)) && c.allReachable(r, plan.plan.HoldsOnSilence()) && !c.windowClosed(o)
		waits = waits && slices.ContainsFunc(c.robotsOf(r, plan), func(x rolloutRobot) bool { return x.present || !plan.plan.HoldsOnSilence() })
		waits = waits && !(plan.plan.HoldsOnSilence() && c.lacksIrreplaceableCanary(r, plan))
		if plan != nil && c.overdue("waits-for-nobody", "", !waits, now, since, stallLimit(plan.plan)) {
			list = append(list, newFinding("waits-for-nobody", "rollout %d made no progress at swarm state %s in %s for %s", r.ID, o.Pointer(), format.Stage(r), stallLimit(plan.plan)))
		}
		return list
	}
	for _, m := range c.live.core {
		list = append(list, c.checkActivePair(m, o, now, since, within)...)
		for _, p := range m.Payloads {
			text := c.Unsettled(p, o)
			if c.overdue("converges-after-heal", m.Name+" "+p.Component, text == "" || c.windowClosed(o), now, since, within.settle+c.transferLimit(p)) {
				name := "converges-after-heal"
				if why := c.mustLeave(p, p.State().Committed, activeIn(o, p.Component)); why != "" {
					name, text = "refusal-lasts", text+" "+why
				}
				list = append(list, newFinding(name, "%s %s, even %s after swarm state %s was published", m.Name, text, within.settle+c.transferLimit(p), o.Pointer()))
			}
		}
	}
	return list
}

// lacksIrreplaceableCanary reports whether the canary stage needs a robot that is unreachable, and that no
// other robot may replace. A robot that the operator has skipped is not needed.
func (c *Checker) lacksIrreplaceableCanary(r *order.Rollout, plan *signedPlan) bool {
	c.mu.Lock()
	skipped := c.skipped[keyOf(r)]
	c.mu.Unlock()
	return r.Stage == order.Canary && slices.ContainsFunc(c.robots(), func(m *Machine) bool {
		v := m.LastView()
		return v != nil && !slices.Contains(c.live.core, m) && !skipped.Has(int(v.Self)) && plan.isIrreplaceable(int(v.Self))
	})
}

// windowClosed reports whether the plan of the order's rollout has an update window that is closed, and
// the rollout was not rolled back.
func (c *Checker) windowClosed(o *order.Order) bool {
	if o.Rollout == nil || o.Rollout.Status == order.Reverted {
		return false
	}
	plan := c.planOf(o.Rollout)
	return plan != nil && !plan.plan.Window.Contains(time.Now())
}

func (c *Checker) planOf(r *order.Rollout) *signedPlan {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.plans[r.Plan]
}

// Unsettled describes why p is not settled under order o. It returns "" if p is settled.
func (c *Checker) Unsettled(p *Payload, o *order.Order) string {
	s := p.State()
	a := o.Component(p.Component)
	if a == nil || a.Active.IsZero() || p.StoppedByHand() || p.AwaitsSecret() {
		return ""
	}
	rel := c.release(a.Active.Digest)
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.historyOf(p)
	if v := p.Robot.LastView(); v != nil && v.Me() != nil && o.Level >= feature.StoredSelections && v.Me().Labels[member.PinLabel(p.Component)] == "" {
		for _, x := range c.selections(p.Component, v.Self) {
			r := x.last.Rollout
			// A discarded history may have a rollout with the same ID.
			latest := x.id == o.Rollouts && o.Rollout != nil && (o.Rollout.ID != x.id || o.Rollout.Plan == r.Plan)
			latest = latest && !c.orders.discarded(x.completedAt) // the order may show a concurrent rollout instead
			if latest && r.Release.Counter > max(a.Active.Counter, s.Committed.Counter) && !o.Quarantined(r.Release.Digest) && !h.release(r.Release.Digest).reverted {
				return unsettled(s, false, true, r.Release.Version)
			}
		}
	}
	t := h.release(a.Active.Digest)
	failed := t.reverted || t.activated && s.Committed.IsZero() && s.Running.IsZero()
	v := p.Robot.LastView()
	refused := o.Quarantined(a.Active.Digest) || v != nil && v.Trust != nil && v.Trust.Withdrawn(a.Active.Digest)
	fits := rel != nil && rel.fits(p.Robot.Model) && !refused && !failed && !c.mayKeep(o, p, s.Committed) &&
		!(p.isSettings() && c.keepsLastGoodPair(p.Robot, o)) &&
		!slices.ContainsFunc(c.orders.underWay(o), func(x *rolloutHistory) bool { return x.component == p.Component })
	return unsettled(s, s.Committed.Digest == a.Active.Digest, fits, a.Active.Version)
}

// selections returns the completed partial rollouts of a component that included robot i. The caller
// holds mu.
func (c *Checker) selections(component string, i member.Index) (out []*rolloutHistory) {
	for _, x := range c.orders.rollouts {
		r := x.last.Rollout
		if p := c.plans[r.Plan]; p != nil && x.component == component && r.Status == order.Finished && p.plan.Choice.Only.Has(int(i)) && p.eligible.Has(int(i)) {
			out = append(out, x)
		}
	}
	return out
}

// maySelect reports whether a partial rollout of a release has included robot i and completed. If another rollout
// starts at once or runs beside it, no node may have shown the order with that result. The caller holds mu.
func (c *Checker) maySelect(component string, i member.Index, release manifest.Ref) bool {
	for _, x := range c.orders.rollouts {
		r := x.last.Rollout
		p := c.plans[r.Plan]
		if p == nil || x.component != component || r.Release != release || !p.plan.Choice.Only.Has(int(i)) || !p.eligible.Has(int(i)) {
			continue
		}
		shown := c.orders.newest.Rollout
		endedUnseen := !r.Status.Final() && (shown == nil || keyOf(shown) != keyOf(r))
		if x.completedAt != (Position{}) && (r.Status == order.Finished || x.completedAt.genesis != x.position.genesis) || endedUnseen {
			return true
		}
	}
	return false
}

// allReachable reports whether the updated robots of a rollout are all in the largest connected
// group (see Core). A robot counts as updated if it has been in a batch and runs the rollout's
// release. If any such robot is unreachable, the stage's gate is allowed to wait for it. It may also wait
// for any other robot of a batch, if that robot has shut down cleanly or the plan holds on silence.
func (c *Checker) allReachable(r *order.Rollout, holdsOnSilence bool) bool {
	in := lists.Set(c.live.core)
	for _, robot := range c.robots() {
		v := robot.LastView()
		if v == nil || !member.Set(r.Opened).Has(int(v.Self)) || in[robot] {
			continue
		}
		for _, p := range robot.Payloads {
			if p.Component == r.Component && (holdsOnSilence || robot.Left() || p.State().Running == r.Release) {
				return false
			}
		}
	}
	return true
}

// transferLimit returns a generous time limit for a robot to download an image and get permission
// to switch. It estimates how long all robots in the largest connected group would need to download
// the image over one shared radio, and triples that time. It then adds time for trials, because
// only a few robots may catch up at once.
func (c *Checker) transferLimit(p *Payload) time.Duration {
	var bytes int64
	for _, r := range c.built() {
		if r.Component == p.Component {
			bytes = max(bytes, int64(r.spec.Bytes(p.Robot.Model)))
		}
	}
	n := len(c.live.core)
	each := time.Duration(float64(bytes*8) / p.Robot.Rate * float64(time.Second))
	results := n/max(2, n/10) + 1
	return 3*time.Duration(n)*each + time.Duration(results)*c.cfg.HealthyDeadline/2
}
