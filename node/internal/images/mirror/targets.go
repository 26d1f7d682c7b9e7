package mirror

import (
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// A purpose is the reason for keeping a release. Lower values are more urgent.
type purpose int

const (
	rollingOut purpose = iota
	active
	intermediate
	rollbackTarget
)

// A target is one variant of a current release. If the release's document is not stored on this node,
// the release has one target, without a variant and an image.
type target struct {
	component string
	release   manifest.Ref
	purpose   purpose
	plan      manifest.Digest // of the release's open rollout, or zero
	variant   string
	image     manifest.Digest
	bytes     int64
	oldImage  manifest.Digest // the start of a delta pack to image, or zero
	needed    bool            // a robot may have to download the image soon
}

// A Swarm is this node's knowledge of which releases are current, and of the robots that have them.
type Swarm struct {
	Cluster *cluster.State
	Plans   *plans.Tracker
	Health  *reports.Table
}

// targets lists the variants of the current releases, most urgent first. The list has only releases
// that inventory.Needs keeps, so garbage collection never removes what a base station would download again.
func (sw Swarm) targets(v *verified.View) (all []target) {
	if v.Order == nil || v.Trust == nil || v.Roster == nil {
		return nil
	}
	add := func(release, from manifest.Ref, p purpose, plan manifest.Digest) {
		l, signed := v.Trust.ReleaseByDigest(release.Digest)
		listed := slices.ContainsFunc(all, func(t target) bool { return t.release.Digest == release.Digest })
		if signed && !listed && (p == rollingOut || !v.Order.Quarantined(release.Digest)) {
			all = append(all, sw.variants(v, target{component: l.Component, release: l.Ref, purpose: p, plan: plan}, from)...)
		}
	}
	for _, w := range append([]*verified.View{v}, sw.Plans.ConcurrentViews(v)...) {
		if r := plans.OpenRollout(w); r != nil {
			add(r.Release, r.From, rollingOut, r.Plan)
			if s := sw.Plans.CarriedSettings(v, r); s != nil {
				add(s.Release, s.From, rollingOut, s.Plan)
			}
		}
	}
	for _, c := range v.Order.Components {
		add(c.Active, c.Previous, active, manifest.Digest{})
	}
	for _, t := range slices.CompactFunc(slices.Clone(all), func(a, b target) bool { return a.release == b.release }) {
		for _, step := range sw.intermediates(v, t) {
			add(step, manifest.Ref{}, intermediate, manifest.Digest{})
		}
	}
	for _, c := range v.Order.Components {
		add(c.Previous, manifest.Ref{}, rollbackTarget, manifest.Digest{})
	}
	return all
}

// variants returns a copy of t for each variant of its release. Robots update to it from the release from.
func (sw Swarm) variants(v *verified.View, t target, from manifest.Ref) (out []target) {
	rel, old := sw.Cluster.Releases.Get(t.release.Digest), sw.Cluster.Releases.Get(from.Digest)
	if rel == nil {
		t.needed = t.purpose <= active
		return []target{t}
	}
	robots := v.Roster.Robots()
	for i := range rel.Variants {
		x, variant := t, &rel.Variants[i]
		x.variant, x.image, x.bytes = variant.Name, variant.Manifest, int64(variant.Bytes)
		x.needed = t.purpose <= active && slices.ContainsFunc(robots, func(m member.Member) bool { return rel.For(m.Labels) == variant })
		if old != nil {
			if before := inventory.VariantBefore(old, variant); before != nil && before.Manifest != x.image {
				x.oldImage = before.Manifest
			}
		}
		out = append(out, x)
	}
	return out
}

// intermediates returns the releases that robots may have to install on their way to the release of
// t, newest first. A robot that has sent no report may run any release.
func (sw Swarm) intermediates(v *verified.View, t target) (out []manifest.Ref) {
	rel := sw.Cluster.Releases.Get(t.release.Digest)
	if rel == nil || len(rel.From) == 0 {
		return nil
	}
	oldest, reporting := rel.Counter, sw.reporting()
	for _, m := range v.Roster.Robots() {
		if runs, known := sw.running(v, m.Index, t.component); known && !rel.MayReplace(runs) || !reporting.Has(int(m.Index)) {
			oldest = min(oldest, runs.Counter)
		}
	}
	noRequest := func(join.DocumentKind, manifest.Digest) bool { return false } // a task downloads the document
	for d := range sw.Cluster.Releases.Intermediates(v, t.release, noRequest) {
		if l, ok := v.Trust.ReleaseByDigest(d); ok && l.Ref.Counter > oldest && !slices.Contains(out, l.Ref) {
			out = append(out, l.Ref)
		}
	}
	slices.SortFunc(out, func(a, b manifest.Ref) int { return cmp.Compare(b.Counter, a.Counter) })
	return out[:min(len(out), verified.MaxIntermediate)]
}

// reporting returns the robots of which this node has a health report.
func (sw Swarm) reporting() (robots member.Set) {
	for _, r := range sw.Health.All() {
		robots = robots.With(int(r.Robot))
	}
	return robots
}

// running returns the release that a robot has last reported to run, which is zero if it is not a
// signed release. known is false if the robot has sent no report on the component.
func (sw Swarm) running(v *verified.View, robot member.Index, component string) (runs manifest.Ref, known bool) {
	r, _, known := sw.Health.Newest(robot, component)
	l, _ := v.Trust.ReleaseByDigest(r.Running)
	return l.Ref, known
}

// waitingRobots returns the robots that have yet to install t, as far as this node knows.
func (sw Swarm) waitingRobots(v *verified.View, t target, rel *manifest.Release) (names []string) {
	var only member.Set
	if t.purpose == rollingOut {
		if p := sw.Plans.Plan(v, &order.Rollout{Plan: t.plan}); p != nil {
			only = p.Choice.Only
		}
	}
	reporting, swarm := sw.reporting(), plans.SwarmOf(v, nil)
	for _, m := range v.Roster.Robots() {
		if variant := rel.For(m.Labels); variant == nil || variant.Name != t.variant || len(only) > 0 && !only.Has(int(m.Index)) {
			continue
		}
		runs, known := sw.running(v, m.Index, t.component)
		st := plans.StandingOf(v, &m, t.component, runs, assign.Attempt{})
		if t.purpose == rollingOut { // a rollout also replaces newer releases
			st.Runs.Counter = 0
		}
		switch {
		case !swarm.WouldInstall(st, t.release):
		case !known && reporting.Has(int(m.Index)) && t.component != fleetconfig.Component: // it lacks the component
		case t.purpose == intermediate && runs.IsZero():
		default:
			names = append(names, string(m.ID))
		}
	}
	return names
}
