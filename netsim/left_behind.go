package netsim

import (
	"fmt"
	"math"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/internal/format"
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/netsim/report"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// leftBehind lists the robots that run neither the active release nor a release that is rolling
// out.
func (w *World) leftBehind() []Left {
	list := []Left{}
	o := w.observer.order()
	if o == nil {
		return list
	}
	core := w.largestIsland()
	for _, p := range w.payloads() {
		c := o.Component(p.component)
		s := w.restingState(p)
		if c == nil || p.isSettings() && c.Active.IsZero() || s.Running == c.Active && s.Committed == c.Active {
			continue
		}
		if s.Running != s.Committed || !w.checks.IsAhead(o, p.checked, s.Committed) {
			list = append(list, w.describeLeft(p, c.Active, core))
		}
	}
	return list
}

// restingState returns the state of a payload. A robot that is switched off counts as running the
// release that it has committed, unless it is in a trial.
func (w *World) restingState(p *payload) invariant.PayloadState {
	s := w.truth.stateOf(p)
	if p.r.switchedOff.Load() > 0 && !s.Trial {
		s.Running = s.Committed
	}
	return s
}

// missingRobots lists, for each shipped release, the targeted robots that have not committed it.
func (w *World) missingRobots() map[string][]Left {
	all, core := map[string][]Left{}, w.largestIsland()
	for _, s := range w.outcomes.ships {
		rel := w.release(s.digest)
		for _, p := range w.payloads() {
			if p.component == rel.Component && rel.fits(p.r.model) && !w.observer.isRevoked(p.r.name) && w.truth.stateOf(p).Committed.Counter < rel.Counter {
				all[string(s.ref)] = append(all[string(s.ref)], w.describeLeft(p, rel.Ref(), core))
			}
		}
	}
	return all
}

// describeLeft explains why a payload does not run a release.
func (w *World) describeLeft(p *payload, want manifest.Ref, core []int) Left {
	r, s := p.r, w.truth.stateOf(p)
	l := Left{Robot: r.name, Release: string(w.refOf(p.component, want.Version)), Why: w.whyLeft(r, w.release(want.Digest), s, core)}
	if !s.Running.IsZero() {
		l.Runs = string(w.refOf(p.component, s.Running.Version))
	}
	if n := r.running(); n != nil {
		if x, err := n.node.Explain(r.name); err == nil {
			l.Says = x.Text
		}
		for _, c := range n.node.Status().Here {
			if c.Release != nil && c.Release.Digest == want.Digest && c.PhaseValue() == member.Fetching {
				l.Fetched = float64(c.Progress) / 1000
			}
		}
	}
	return l
}

// whyLeft returns the most important real reason why a robot does not run a release.
func (w *World) whyLeft(r *robot, want *release, s invariant.PayloadState, core []int) string {
	switch {
	case w.observer.isRevoked(r.name):
		return "revoked"
	case r.exitError() != nil:
		return fmt.Sprintf("the node exited: %v", r.exitError())
	case r.running() == nil:
		return report.WhyOff
	case want == nil:
		return "the release is unknown"
	case !want.fits(r.model):
		return fmt.Sprintf("%s has no variant for model %s", want.spec.Ref(), r.model)
	case !slices.Contains(core, r.host.Index()):
		return "cut off from most of the swarm"
	case s.Trial:
		return "a release is still on trial"
	case slices.Contains(s.Ran, want.Digest()):
		return "rolled back after trying the release"
	case s.Running == (manifest.Ref{}):
		return "no program is running"
	}
	return report.WhyNotSwitched
}

// largestIsland returns the host indexes of the largest connected group.
func (w *World) largestIsland() (core []int) {
	for _, i := range w.net.Islands() {
		if len(i) > len(core) {
			core = i
		}
	}
	return core
}

// neverJoined describes the robots that never joined the swarm. If the likely cause is a robot's
// radio or its distance from the swarm, the description mentions that cause.
func (w *World) neverJoined() (list []string) {
	laptop, err := attachment{preset: w.scenario.Operators[0].Radio}.radio()
	if err != nil {
		return nil // no machine can have been created
	}
	for g := range w.scenario.Fleet {
		group := &w.scenario.Fleet[g]
		var names []string
		nearest := math.Inf(1)
		for _, r := range w.allRobots() {
			if r.group == group && w.observer.seen[&r.machine].view == nil && w.truth.stateOf(r.payloads[0]).Committed.IsZero() {
				names, nearest = append(names, r.name), min(nearest, w.nearestMember(r))
			}
		}
		radio, err := attachmentOf(group).radio()
		if len(names) == 0 || err != nil {
			continue
		}
		text := format.Names(names) + " never joined"
		switch {
		case w.startsBehindNAT(w.scenario.Operators[0].Name, names[0]) && w.observer.order() == nil:
			text += ": the laptop is behind NAT, so the first robots cannot dial it; start it beside the robots, and move it later with the fault relocate"
		case radio.Name != laptop.Name && radio.Range+laptop.Range > 0:
			text += fmt.Sprintf(": radio %s cannot communicate with the laptop's radio %s; give the operators the same radio", radio.Name, laptop.Name)
		case radio.Range > 0 && nearest > 0.8*radio.Range:
			text += fmt.Sprintf(": the nearest member is %.0f m away, and the signal fades before the radio's range of %.0f m; move the robots closer, or add a base station between them", nearest, radio.Range)
		}
		list = append(list, text)
	}
	return list
}

// nearestMember returns the distance in metres from a robot to the nearest machine that has joined.
func (w *World) nearestMember(r *robot) float64 {
	nearest := math.Inf(1)
	for _, m := range w.machines() {
		if w.observer.seen[m].view != nil {
			nearest = min(nearest, scenario.Point(r.host.Position()).Distance(scenario.Point(m.host.Position())))
		}
	}
	return nearest
}

// isCutOff reports whether the laptop has no route to any robot.
func (o *operator) isCutOff() bool {
	for _, island := range o.w.net.Islands() {
		if slices.Contains(island, o.host.Index()) {
			return !slices.ContainsFunc(o.w.allRobots(), func(r *robot) bool { return slices.Contains(island, r.host.Index()) })
		}
	}
	return true
}
