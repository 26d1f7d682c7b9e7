package invariant

import (
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

// From rollout.ChoiceLevel on components roll out beside each other, and an order shows one of the
// rollouts. What has become of the others is told from the orders before, and from what is active or
// blocked since.

// mutuallyExclusive reports whether two rollouts may not be under way at once.
func mutuallyExclusive(o *order.Order, a, b *rolloutHistory) bool {
	return a != b && a.generation == b.generation && (o.Level < rollout.ChoiceLevel || a.component == b.component)
}

// startedDuring reports whether c started while was, an earlier one, was under way. The start of a
// rollout ends the one that it replaces.
func (c *rolloutHistory) startedDuring(was *rolloutHistory) bool {
	if c.replaces == was.id {
		return was.unfinished >= c.start
	}
	return was.unfinished+1 >= c.start
}

// predecessor is the last rollout seen before c that c may not go on beside, or nil.
func (b *orders) predecessor(o *order.Order, c *rolloutHistory) (last *rolloutHistory) {
	if o.Level < rollout.ChoiceLevel {
		return b.rollouts[c.id-1]
	}
	for id, x := range b.rollouts {
		if id < c.id && mutuallyExclusive(o, c, x) && (last == nil || last.id < id) {
			last = x
		}
	}
	return last
}

// ended reports whether a rollout can have ended before a later order that does not
// show it any more: it was seen to, or its release is active now, or in quarantine
// since robots met it, or its plan ran out, or another one has taken its place.
func (b *orders) ended(c *rolloutHistory, o *order.Order) bool {
	r := c.last.Rollout
	active := slices.ContainsFunc(o.Components, func(x order.Component) bool { return x.Active.Digest == r.Release.Digest })
	return b.wasReplaced(c) || r.Status.Final() || active || o.Quarantined(r.Release.Digest) || o.Generation != c.generation || o.Time > b.expires[r.Plan]
}

// wasReplaced reports whether another rollout has taken the place of c.
func (b *orders) wasReplaced(c *rolloutHistory) bool {
	for _, x := range b.rollouts {
		if x.replaces == c.id && x.generation == c.generation {
			return true
		}
	}
	return false
}

// underWay are the rollouts that have not ended as of an order, as they were last seen, oldest first.
func (b *orders) underWay(o *order.Order) (list []*rolloutHistory) {
	for _, c := range b.rollouts {
		if shown := o.Rollout != nil && o.Rollout.ID == c.id; shown && !o.Rollout.Status.Final() || !shown && o.Level >= rollout.ChoiceLevel && !b.ended(c, o) {
			list = append(list, c)
		}
	}
	slices.SortFunc(list, func(a, b *rolloutHistory) int { return cmp.Compare(a.id, b.id) })
	return list
}

// mayKeep reports whether a robot may run a release of a component that is not the active one, once the
// swarm is at rest: the last rollout that was for it brought that, and was not for all, or another one
// took its place and came to nothing; or its plan ran out; or the robot is pinned. The caller holds mu.
func (c *Checker) mayKeep(o *order.Order, p *Payload, runs manifest.Ref) bool {
	v := p.Robot.LastView()
	if v == nil || v.Me() == nil {
		return false
	}
	if pin, err := member.ParsePin(v.Me().Labels[member.PinLabel(p.Component)]); err == nil && pin.Version == runs.Version {
		return true
	}
	if o.Level < rollout.ChoiceLevel {
		return false
	}
	var last *rolloutHistory
	for _, x := range c.orders.rollouts {
		plan, r := c.plans[x.last.Rollout.Plan], x.last.Rollout
		if x.component == p.Component && x.generation == o.Generation && plan != nil && plan.eligible.Has(int(v.Self)) && (last == nil || last.id < x.id) &&
			(r.Status == order.Finished || r.Status == order.Expired || c.orders.wasReplaced(x)) {
			last = x
		}
	}
	return last != nil && last.last.Rollout.Release == runs && !o.Quarantined(runs.Digest)
}

// IsAhead reports whether a robot rightly runs a release that is not active: one that is rolling out,
// or that it keeps.
func (c *Checker) IsAhead(o *order.Order, p *Payload, runs manifest.Ref) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mayKeep(o, p, runs) || slices.ContainsFunc(c.orders.underWay(o), func(x *rolloutHistory) bool { return x.last.Rollout.Release == runs })
}

// Plan is a plan by its digest, as text; nil if it is none that an operator made here.
func (c *Checker) Plan(digest string) *rollout.Plan {
	c.mu.Lock()
	defer c.mu.Unlock()
	for d, s := range c.plans {
		if d.String() == digest {
			return s.plan
		}
	}
	return nil
}

// OnSkip notes that an operator takes robots out of a rollout.
func (c *Checker) OnSkip(id uint64, set member.Set) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.skipped[id] = c.skipped[id].Union(set)
}

// UnderWay returns the rollouts that have not ended as of o, as last seen, oldest first.
func (c *Checker) UnderWay(o *order.Order) (list []*order.Rollout) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, x := range c.orders.underWay(o) {
		list = append(list, x.last.Rollout)
	}
	return list
}
