package invariant

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// From rollout.IntermittentLevel on, an online robot may take the place of an offline robot of an
// earlier stage. This file checks such exchanges against what really happened to the robots.

// noteAway records the robots that a leader may consider offline. A weak link or a compromised member
// can make any robot appear offline.
func (c *Checker) noteAway() {
	var away member.Set
	everyone := len(c.live.core) == 0
	if !everyone {
		_, _, loss := c.cfg.Network.Weakest(c.live.core[0].Host)
		everyone = loss >= weakLoss
	}
	leaders := lists.Filter(c.machines(), func(m *Machine) (leads bool) {
		if n := m.Node(); n != nil && n.View() != nil {
			_, leads = n.Leads()
		}
		return leads
	})
	for _, r := range c.robots() {
		apart := !slices.Contains(c.live.core, r) || slices.ContainsFunc(leaders, func(l *Machine) bool {
			return !slices.Contains(c.live.core, l) && (!c.connected(l, r) || slices.Contains(c.live.forked, l))
		})
		if v := r.LastView(); v != nil && (everyone || r.Node() == nil || !r.Up() || r.Paused() || apart) {
			away = away.With(int(v.Self))
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, i := range away.All() {
		c.lastAway[i] = time.Now()
	}
}

// wasAway returns the robots of plan p that have been offline, or have restarted, since about the time
// when it was made. The caller holds mu.
func (c *Checker) wasAway(p *signedPlan) (away member.Set) {
	if len(c.adversaries) > 0 {
		return p.eligible
	}
	since := p.shipped.Add(-limitsOf(c.cfg.Profile, 1).order)
	for _, r := range c.robots() {
		if v := r.LastView(); v != nil && (!r.Up() || r.StartedAt().After(since) || c.lastAway[int(v.Self)].After(since)) {
			away = away.With(int(v.Self))
		}
	}
	return away
}

// withoutSubstitutes removes from the set extra each robot that can have taken the place of a robot in
// the set vacant. Each place counts once.
func (p *signedPlan) withoutSubstitutes(stage order.Stage, extra, vacant member.Set) member.Set {
	c := &p.plan.Choice
	for _, i := range extra.Minus(c.Fixed).Minus(c.Together).All() {
		mayBeCanary := c.Substitutes.Has(i) || c.Substitutes.Count()+c.First.Count() == 0
		for _, place := range vacant.All() {
			if stage != order.Canary || mayBeCanary && p.variants[i] == p.variants[place] {
				extra, vacant = extra.Without(i), vacant.Without(place)
				break
			}
		}
	}
	return extra
}

// An activation records the order under which a robot has activated a release.
type activation struct {
	robot member.Index
	at    Position
}

// tooManyCanaries records that a robot activates the release of the order's rollout. It describes the
// violation if more robots have done so in the canary stage than the plan has canaries. The caller
// holds mu.
func (c *Checker) tooManyCanaries(o *order.Order, at Position, robot member.Index) string {
	r := o.Rollout
	p := c.plans[r.Plan]
	if p == nil || o.Level < feature.BypassOffline || r.Stage != order.Canary || !p.eligible.Has(int(robot)) || c.orders.rollouts[keyOf(r)].voters != p.voters {
		return ""
	}
	p.tested = append(p.tested, activation{robot, at})
	var tested member.Set
	for _, a := range p.tested { // voters cannot know the canaries of another history
		if a.at.genesis == at.genesis || !c.orders.discarded(a.at) && !c.orders.discarded(at) {
			tested = tested.With(int(a.robot))
		}
	}
	if n, limit := tested.Minus(c.skipped[keyOf(r)]).Count(), p.cohorts[0].Count(); n > limit {
		return fmt.Sprintf("%d robots have activated the release in the canary stage of rollout %d, but the plan has %d canaries", n, r.ID, limit)
	}
	return ""
}
