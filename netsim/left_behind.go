package netsim

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/netsim/internal/report"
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
	for _, r := range w.allRobots() {
		for _, p := range r.payloads {
			c := o.Component(p.component)
			s := w.restingState(p)
			if c == nil || p.isSettings() && c.Active.IsZero() || s.Running == c.Active && s.Committed == c.Active {
				continue
			}
			if s.Running == s.Committed && w.checks.IsAhead(o, p.checked, s.Committed) {
				continue
			}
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
		for _, r := range w.allRobots() {
			for _, p := range r.payloads {
				if p.component == rel.Component && rel.fits(r.model) && !w.observer.isRevoked(r.name) && w.truth.stateOf(p).Committed.Counter < rel.Counter {
					all[string(s.ref)] = append(all[string(s.ref)], w.describeLeft(p, rel.Ref(), core))
				}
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
