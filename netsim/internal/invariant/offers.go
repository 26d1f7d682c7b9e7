package invariant

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/update"
)

// This file is a reference model of the pairs that operators have rolled out. It is deliberately
// independent of the code with which robots compute their targets.

// An offer is a release that one robot may run under one order.
type offer struct {
	component string
	release   manifest.Ref
	// partner is set if a rollout ships a program's release and settings together. It is the other
	// of the two, and program is the component of that program.
	partner manifest.Ref
	program string
}

// goesWith reports whether a program may combine the offer with the other half of a pair. The halves
// of a joint rollout go only with each other, or with newer releases.
func (x offer) goesWith(program string, other manifest.Ref) bool {
	return x.program != program || other == x.partner || other.Counter > x.partner.Counter
}

// offers lists what one robot may run under one order.
type offers []offer

// allow reports whether the offers contain a pair for a program.
func (all offers) allow(program string, release, settings manifest.Ref) bool {
	has := func(component string, half, other manifest.Ref) bool {
		return slices.ContainsFunc(all, func(x offer) bool {
			return x.component == component && x.release == half && x.goesWith(program, other)
		})
	}
	return has(program, release, settings) && has(fleetconfig.Component, settings, release)
}

// activeIn returns the active release of a component. Until settings are active, robots have the
// placeholder.
func activeIn(o *order.Order, component string) manifest.Ref {
	var active manifest.Ref
	if c := o.Component(component); c != nil {
		active = c.Active
	}
	if active.IsZero() && component == fleetconfig.Component {
		return update.Packaged
	}
	return active
}

// offersOf returns the active releases of order o, and those of the rollouts that have reached robot
// me. A robot keeps such a release until it is blocked or a newer release is active. The argument
// rollouts holds the last known state of each rollout as of o. The caller holds mu.
func (c *Checker) offersOf(o *order.Order, rollouts []*order.Rollout, me member.Index) offers {
	all := offers{{component: fleetconfig.Component, release: activeIn(o, fleetconfig.Component)}}
	for _, x := range o.Components {
		all = append(all, offer{component: x.Name, release: x.Active})
	}
	for _, r := range rollouts {
		s := c.plans[r.Plan]
		if s == nil || o.Quarantined(r.Release.Digest) || !r.Opened.Has(int(me)) && (r.Status != order.Finished || !s.includes(me)) {
			continue
		}
		if shown := o.Rollout != nil && o.Rollout.ID == r.ID && !r.Status.Final(); !shown && r.Release.Counter <= activeIn(o, r.Component).Counter {
			continue
		}
		if carried := s.plan.Settings; carried.IsZero() {
			all = append(all, offer{component: r.Component, release: r.Release})
		} else {
			all = append(all, offer{r.Component, r.Release, carried, r.Component}, offer{fleetconfig.Component, carried, r.Release, r.Component})
		}
	}
	return all
}

// wasRolledOut reports whether any order so far has allowed a robot to run a release of program p
// with one of the given settings. The robot's own order is last, because a withdrawal may have changed
// it. The caller holds mu.
func (c *Checker) wasRolledOut(p *Payload, release manifest.Ref, settings []manifest.Ref) bool {
	v := p.Robot.LastView()
	if v == nil || v.Me() == nil || v.Order == nil {
		return false
	}
	var pinned offers
	if h := c.historyOf(p); isPinned(v.Me(), p.Component, release) || !h.leftByHand.IsZero() && slices.Contains(h.good, release.Digest) {
		pinned = append(pinned, offer{component: p.Component, release: release})
	}
	for _, s := range settings {
		if isPinned(v.Me(), fleetconfig.Component, s) {
			pinned = append(pinned, offer{component: fleetconfig.Component, release: s})
		}
	}
	var rollouts []*order.Rollout
	for _, o := range append(slices.Clip(c.orders.history), v.Effective()) {
		if o.Rollout != nil {
			rollouts = withState(rollouts, *o.Rollout, p.Robot.hasRun(o.Rollout))
		}
		all := append(c.offersOf(o, rollouts, v.Self), pinned...)
		if active := c.release(activeIn(o, p.Component).Digest); active != nil && (!active.fits(p.Robot.Model) || c.changes.Refusal(p.Robot.Name, active.ref()) != nil) {
			all = append(all, offer{component: p.Component, release: p.State().Committed})
		}
		if slices.ContainsFunc(settings, func(s manifest.Ref) bool { return all.allow(p.Component, release, s) }) {
			return true
		}
	}
	return false
}

// withState replaces the last known state of a rollout with r. A skip removes a robot from the opened
// batches, but the rollout has still reached that robot if it has switched.
func withState(rollouts []*order.Rollout, r order.Rollout, switched bool) []*order.Rollout {
	i := slices.IndexFunc(rollouts, func(x *order.Rollout) bool { return keyOf(x) == keyOf(&r) })
	if i < 0 {
		return append(rollouts, &r)
	}
	if switched {
		r.Opened = r.Opened.Union(rollouts[i].Opened)
	}
	rollouts[i] = &r
	return rollouts
}

// hasRun reports whether the robot has ever run the release of a rollout.
func (m *Machine) hasRun(r *order.Rollout) bool {
	p := m.payload(r.Component)
	return p != nil && slices.Contains(p.State().Ran, r.Release.Digest)
}

// isPinned reports whether a robot is pinned to a release.
func isPinned(m *member.Member, component string, release manifest.Ref) bool {
	pin, err := member.ParsePin(m.Labels[member.PinLabel(component)])
	return err == nil && pin.Version == release.Version
}

// isCarried reports whether a rollout that has reached robot me ships the settings with its release.
// The caller holds mu.
func (c *Checker) isCarried(settings manifest.Ref, me member.Index) bool {
	for _, x := range c.orders.rollouts {
		if s := c.plans[x.last.Rollout.Plan]; s != nil && s.plan.Settings == settings && x.opened.Has(int(me)) {
			return true
		}
	}
	return false
}
