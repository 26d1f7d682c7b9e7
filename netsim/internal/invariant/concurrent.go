package invariant

import (
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// From rollout.ChoiceLevel on, different components can roll out concurrently, but an order
// contains only one rollout. The state of the others is inferred from earlier orders and from which
// releases are active or quarantined.

// mutuallyExclusive reports whether two rollouts must not run concurrently.
func mutuallyExclusive(o *order.Order, a, b *rolloutHistory) bool {
	return a != b && a.genesis == b.genesis && (o.Level < feature.ConcurrentRollouts || a.component == b.component)
}

// startedDuring reports whether rollout c started while an earlier rollout, given as the argument,
// was still in progress. If c replaces the earlier rollout, starting c ends that rollout, so the
// two do not overlap.
func (c *rolloutHistory) startedDuring(was *rolloutHistory) bool {
	if c.replaces == was.id {
		return was.unfinished >= c.start
	}
	return was.unfinished+1 >= c.start
}

// predecessor returns the latest earlier rollout that must not run concurrently with c, or nil.
func (b *orders) predecessor(o *order.Order, c *rolloutHistory) (last *rolloutHistory) {
	for _, x := range b.rollouts {
		if x.id < c.id && mutuallyExclusive(o, c, x) && (last == nil || last.id < x.id) && (o.Level >= feature.ConcurrentRollouts || x.id == c.id-1) {
			last = x
		}
	}
	return last
}

// ended reports whether rollout c can have ended before o, a later order that no longer contains c.
// Any of these signs is enough: c was seen to end or was replaced, its release is active or
// quarantined, its plan has expired, or the generation has changed.
func (b *orders) ended(c *rolloutHistory, o *order.Order) bool {
	r := c.last.Rollout
	active := slices.ContainsFunc(o.Components, func(x order.Component) bool { return x.Active.Digest == r.Release.Digest })
	// Shipping the release again lifts its quarantine, so the last order that showed c counts too.
	quarantined := o.Quarantined(r.Release.Digest) || c.last.Quarantined(r.Release.Digest) && o.Rollout != nil && o.Rollout.Release == r.Release
	return b.wasReplaced(c) || r.Status.Final() || active || quarantined || o.Generation != c.generation || b.discarded(c.position) || o.Time > b.expires[r.Plan]
}

// mayHaveEnded is like ended, for the order o that starts the next rollout. A completed partial rollout leaves
// no sign, and the order that showed its end may have been superseded before any node had it.
func (b *orders) mayHaveEnded(c *rolloutHistory, o *order.Order) bool {
	return b.ended(c, o) || b.partial[c.last.Rollout.Plan] && o.Rollout.Start > c.last.Index+1
}

// wasReplaced reports whether another rollout has replaced c.
func (b *orders) wasReplaced(c *rolloutHistory) bool {
	for _, x := range b.rollouts {
		if x.replaces == c.id && x.genesis == c.position.genesis {
			return true
		}
	}
	return false
}

// underWay returns the rollouts that have not ended as of o, oldest first.
func (b *orders) underWay(o *order.Order) (list []*rolloutHistory) {
	for _, c := range b.rollouts {
		if shown := o.Rollout != nil && keyOf(o.Rollout) == keyOf(c.last.Rollout); shown && !o.Rollout.Status.Final() || !shown && o.Level >= feature.ConcurrentRollouts && !b.ended(c, o) {
			list = append(list, c)
		}
	}
	slices.SortFunc(list, func(a, b *rolloutHistory) int { return cmp.Compare(a.id, b.id) })
	return list
}

// mayKeep reports whether a robot may permanently run a release that is not the active release.
// There are two such cases. In the first, an operator has pinned the robot or rolled it back. In the second, the
// release is not quarantined and came from the last completed rollout that has not failed on the robot, or from a later one
// that expired, was replaced, or was ended or discarded by a re-bootstrap. Settings count as a release of the
// rollout that shipped them. The caller holds mu.
func (c *Checker) mayKeep(o *order.Order, p *Payload, runs manifest.Ref) bool {
	v := p.Robot.LastView()
	if v == nil || v.Me() == nil || c.mustLeave(p, runs, activeIn(o, p.Component)) != "" {
		return false
	}
	h := c.historyOf(p)
	heldBack := h.release(h.leftByHand.Digest).reverted && activeIn(o, p.Component).Counter <= h.leftByHand.Counter
	if heldBack || isPinned(v.Me(), p.Component, runs) {
		return true
	}
	if o.Level < feature.KeptReleases {
		return false
	}
	var completed, source uint64 // the IDs of the last completed rollout, and of the last one of the release
	for _, x := range c.orders.rollouts {
		plan, r := c.plans[x.last.Rollout.Plan], x.last.Rollout
		if plan == nil || x.component != p.Component && !(p.isSettings() && !plan.plan.Settings.IsZero()) {
			continue
		}
		included := plan.eligible.Has(int(v.Self))
		offered := included || activeIn(x.last, p.Component) == runs // a later member catches up with the active release
		discarded := c.orders.discarded(x.position) || c.isOverruled(x, v)
		lostResult := x.completedAt != (Position{}) && c.orders.discarded(x.completedAt)
		if offered && (discarded || lostResult) && r.Release == runs && runs.Counter > activeIn(o, p.Component).Counter {
			return !o.Quarantined(runs.Digest)
		}
		if !included {
			continue
		}
		failedHere := r.Release != runs && h.release(r.Release.Digest).reverted // the robot is back on its previous release
		if r.Status == order.Finished && !o.Quarantined(r.Release.Digest) && !discarded && !failedHere {
			completed = max(completed, x.id)
		}
		if (r.Release == runs || plan.plan.Settings == runs) && (r.Status == order.Finished || r.Status == order.Expired || r.Status == order.Superseded || c.orders.wasReplaced(x) || !r.Status.Final() && x.last.Generation < o.Generation) {
			source = max(source, x.id)
		}
	}
	return source > 0 && source >= completed && !o.Quarantined(runs.Digest)
}

// IsAhead reports whether a robot may run a release that is not the active release. That is allowed
// if the release is rolling out, or if the robot may keep it permanently (see mayKeep).
func (c *Checker) IsAhead(o *order.Order, p *Payload, runs manifest.Ref) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mayKeep(o, p, runs) || slices.ContainsFunc(c.orders.underWay(o), func(x *rolloutHistory) bool { return x.last.Rollout.Release == runs })
}

// OnSkip records that an operator skips robots in a rollout. Call undo if the swarm refuses.
func (c *Checker) OnSkip(r *node.RolloutView, set member.Set) (undo func()) {
	id := rolloutKey{r.ID, r.Plan}
	c.mu.Lock()
	defer c.mu.Unlock()
	added := set.Minus(c.skipped[id])
	c.skipped[id] = c.skipped[id].Union(set)
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.skipped[id] = c.skipped[id].Minus(added)
	}
}

// UnderWay returns the rollouts that have not ended as of order o, oldest first. Each is in the
// state in which the Checker last saw it.
func (c *Checker) UnderWay(o *order.Order) []*order.Rollout {
	c.mu.Lock()
	defer c.mu.Unlock()
	return lists.Map(c.orders.underWay(o), func(x *rolloutHistory) *order.Rollout { return x.last.Rollout })
}
