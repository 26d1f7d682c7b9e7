package invariant

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/netsim/internal/confirmed"
	"github.com/starling-swarm/starling/node/update"
)

// This file checks the invariant rolled-out-pairs.

// A pair is what a program was really started with.
type pair struct {
	release manifest.Ref
	values  map[string]string
}

func (a pair) equal(b pair) bool { return a.release == b.release && maps.Equal(a.values, b.values) }

// pairHistory holds the pairs of one program on one robot.
type pairHistory struct {
	started []pair // oldest first, without direct repetitions
	good    pair   // the last pair that ran while nothing on the robot was on trial
	joint   bool   // the last change of the pair replaced both halves
	// restartDue is the time until which a switch of the settings may restart the program with the same pair.
	restartDue          time.Duration
	startedAt, exitedAt time.Duration // of the last start and the last reported exit
}

// current returns the pair of the program's last start, or zero.
func (h *pairHistory) current() pair {
	if len(h.started) == 0 {
		return pair{}
	}
	return h.started[len(h.started)-1]
}

// change records a start with another pair. The argument linked holds the values of the linked settings,
// and first is true until the program has committed a release.
func (h *pairHistory) change(now pair, linked map[string]string, first bool) {
	was := h.current()
	if first { // a failed first installation leaves no release
		was.release = manifest.Ref{}
	}
	ahead := h.joint && !maps.Equal(now.values, linked) // the link has not followed the last joint switch yet
	h.started, h.joint = append(h.started, now), was.release != now.release && (ahead || !maps.Equal(was.values, now.values))
}

// A robotRelease identifies a release on one robot.
type robotRelease struct {
	robot   string
	release manifest.Digest
}

func (p *Payload) isSettings() bool { return p.Component == fleetconfig.Component }

// settingsOf returns the versions of the settings that have the given values for program p.
func (c *Checker) settingsOf(p *Payload, values map[string]string) (list []manifest.Ref) {
	if len(values) == 0 {
		list = append(list, update.Packaged)
	}
	for _, r := range c.built() {
		if ref := r.ref(); r.spec.IsSettings() && maps.Equal(p.Values(ref), values) {
			list = append(list, ref)
		}
	}
	return list
}

// checkPair checks and records the pair with which program p starts. The argument settings lists the
// versions that have the pair's values. The caller holds mu.
func (c *Checker) checkPair(p *Payload, now pair, settings []manifest.Ref, linked manifest.Ref) (list []finding) {
	h := &c.historyOf(p).pairs
	was := h.current()
	if was.equal(now) {
		return nil
	}
	if !h.good.equal(now) && !c.wasRolledOut(p, now.release, settings) {
		list = append(list, newFinding("rolled-out-pairs", "%s starts %s, a pair that was not rolled out to it", p.Robot.Name, describePair(p, now.release, settings)))
	}
	halves, works := append(slices.Clone(settings), now.release), p.Works(now.release, now.values)
	if !works && slices.ContainsFunc(h.started, now.equal) && p.Works(was.release, was.values) && c.onlyOtherRolloutsSinceFailure(p.Robot, halves) {
		list = append(list, newFinding("rolled-out-pairs", "%s retries %s, which has failed, because another rollout has started", p.Robot.Name, describePair(p, now.release, settings)))
	}
	h.change(now, p.Values(linked), p.State().Committed.IsZero())
	if !maps.Equal(was.values, now.values) {
		c.historyOf(p.Robot.settings()).formality = false
	}
	// The robot cannot tell which half is at fault if it has changed both, or if each works without
	// the other.
	if rel := c.release(now.release.Digest); !works && (h.joint || rel != nil && !rel.spec.Accepts(now.values)) {
		for _, half := range halves {
			c.suspects[robotRelease{p.Robot.Name, half.Digest}] = true
		}
	}
	return list
}

func describePair(p *Payload, release manifest.Ref, settings []manifest.Ref) string {
	versions := lists.Map(settings, func(s manifest.Ref) string { return s.Version })
	return fmt.Sprintf("%s %s with the values of settings %v", p.Component, release.Version, versions)
}

// onlyOtherRolloutsSinceFailure reports whether robot m has reported one of the releases as failed,
// and rollouts have started since, none of which ships one of them. The caller holds mu.
func (c *Checker) onlyOtherRolloutsSinceFailure(m *Machine, releases []manifest.Ref) bool {
	var last uint64
	for _, r := range releases {
		last = max(last, c.failedAt[robotRelease{m.Name, r.Digest}])
	}
	if last == 0 || c.harmed[m.Name] || c.orders.newest.Rollouts == last {
		return false
	}
	for _, x := range c.orders.rollouts {
		r := x.last.Rollout
		if s := c.plans[r.Plan]; x.id > last && (s == nil || slices.Contains(releases, r.Release) || slices.Contains(releases, s.plan.Settings)) {
			return false
		}
	}
	return true
}

// OnRetry records that an operator requests a robot to retry what has failed on it.
func (c *Checker) OnRetry(robot string) {
	c.updates.End(func(p confirmed.Program) bool { return p.Robot == robot })
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.failedAt, func(x robotRelease, _ uint64) bool { return x.robot == robot })
}

// noteGoodPairs records the last good pair of each program.
func (c *Checker) noteGoodPairs() {
	for _, m := range c.robots() {
		if m.settings() == nil || slices.ContainsFunc(m.Payloads, func(p *Payload) bool { return p.State().Trial }) {
			continue
		}
		for _, p := range m.Payloads {
			s := p.State()
			c.mu.Lock()
			if h := &c.historyOf(p).pairs; h.current().release == s.Committed {
				h.good = h.current()
			}
			c.mu.Unlock()
		}
	}
}

// settings returns the payload of a robot's settings, or nil if the scenario has none.
func (m *Machine) settings() *Payload {
	return lists.First(m.Payloads, (*Payload).isSettings)
}

// followsProgram reports whether a switch of the settings only completes a joint switch: a program of
// robot m has already committed a release together with these values. The caller holds mu.
func (c *Checker) followsProgram(m *Machine, settings manifest.Ref) bool {
	return slices.ContainsFunc(m.Payloads, func(p *Payload) bool {
		h := c.historyOf(p)
		now := h.pairs.current()
		return h.pairs.joint && h.trying == now.release && p.State().Committed == now.release && maps.Equal(now.values, p.Values(settings)) &&
			!maps.Equal(now.values, p.Values(m.settings().State().Committed))
	})
}

// changesNoValue reports whether each program of robot m has the same values in both versions of the settings.
func changesNoValue(m *Machine, from, to manifest.Ref) bool {
	return !slices.ContainsFunc(m.Payloads, func(p *Payload) bool { return !p.isSettings() && !maps.Equal(p.Values(from), p.Values(to)) })
}

// keepsLastGoodPair reports whether the active release of a program has failed on robot m, and the active
// settings would change that program's values. These settings then wait. The caller holds mu.
func (c *Checker) keepsLastGoodPair(m *Machine, o *order.Order) bool {
	return slices.ContainsFunc(m.Payloads, func(p *Payload) bool {
		h := c.historyOf(p)
		return !p.isSettings() && h.release(activeIn(o, p.Component).Digest).reverted && !maps.Equal(h.pairs.current().values, p.Values(activeIn(o, fleetconfig.Component)))
	})
}

// OffActivePair describes a program of robot m that should run the active pair of order o, but does
// not. It returns "" if there is none. Unlike in Unsettled, an earlier failure is no excuse if the
// active pairs of all the robot's programs work.
func (c *Checker) OffActivePair(m *Machine, o *order.Order) (problem string) {
	if m.settings() == nil {
		return ""
	}
	settings := activeIn(o, fleetconfig.Component)
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.orders.underWay(o)) > 0 {
		return ""
	}
	for _, p := range m.Payloads {
		h, active := c.historyOf(p), activeIn(o, p.Component)
		if p.StoppedByHand() || p.AwaitsSecret() || o.Quarantined(active.Digest) || c.harmed[m.Name] && h.release(active.Digest).reverted {
			return ""
		}
		if runs := p.State().Committed; runs != active && c.mayKeep(o, p, runs) {
			return ""
		}
		if p.isSettings() {
			if linked := p.State().Committed; linked != active && problem == "" {
				problem = fmt.Sprintf("has settings %s instead of %s", linked.Version, active.Version)
			}
			continue
		}
		want, rel := pair{active, p.Values(settings)}, c.release(active.Digest)
		if rel == nil || !rel.fits(m.Model) || !p.Works(want.release, want.values) {
			return ""
		}
		if now := h.pairs.current(); !now.equal(want) {
			problem = fmt.Sprintf("runs %s instead of %s with settings %s", describePair(p, now.release, c.settingsOf(p, now.values)), active.Version, settings.Version)
		}
	}
	return problem
}

// checkActivePair checks that robot m ends up on the active pairs. The argument since is the start of
// the time limit.
func (c *Checker) checkActivePair(m *Machine, o *order.Order, now, since time.Duration, within limits) []finding {
	if m.settings() == nil {
		return nil
	}
	limit := within.settle
	for _, p := range m.Payloads {
		limit += c.transferLimit(p)
	}
	if text := c.OffActivePair(m, o); c.overdue("rolled-out-pairs", m.Name, text == "" || c.windowClosed(o), now, since, limit) {
		return []finding{newFinding("rolled-out-pairs", "%s %s, even %s after swarm state %s was published", m.Name, text, limit, o.Pointer())}
	}
	return nil
}
