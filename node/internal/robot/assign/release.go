package assign

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/update"
)

// alone returns the assignment of a component regardless of the targets of the others. A need of settings
// counts as met up to the counter settings.
func (f *Facts) alone(c *Component, settings uint64) Assignment {
	course := f.Course(c.Standing)
	switch {
	case course.Rule == ManualRollback:
		return f.manual(c)
	case course.Rule == NoOrder:
		return Assignment{Rule: NoOrder}
	case course.Rule == OutdatedBuild:
		return unwanted(OutdatedBuild, fmt.Sprintf("the swarm is at feature level %d, this robot supports %d: update Starling", f.Order.Level, f.Level))
	case !course.Moves():
		return unwanted(course.Rule, course.Reason)
	case !course.Release.IsZero():
		return f.towards(c, course.Rule, course.Target, settings)
	case c.Added:
		return Assignment{Rule: Rollback, Event: update.Back{Reason: course.Reason, OrEmpty: true, SkipPrevious: f.Catalog.Withdrawn(c.Before.Digest)}}
	case f.Catalog.Withdrawn(c.Before.Digest):
		return unwanted(Withdrawn, "the previous release was withdrawn, so there is no release to roll back to")
	}
	return Assignment{Rule: Rollback, Event: update.Back{Reason: course.Reason, OrEmpty: c.Name == fleetconfig.Component}}
}

// towards returns the assignment that leads a component to a target.
func (f *Facts) towards(c *Component, rule Rule, t rollout.Target, settings uint64) Assignment {
	if refusal, why := f.refusal(c.Standing, t); refusal != "" {
		return unwanted(refusal, why)
	}
	rel := f.Releases[t.Release.Digest]
	if rel == nil {
		return missing(Document{Release: t.Release})
	}
	if t.Cause != rollout.GoingBack && !rel.MayReplace(c.Runs) {
		var failure Assignment
		if t.Release, failure = f.NextIntermediate(t.Release, c.Runs, f.MaxIntermediate, func(d manifest.Digest) *manifest.Release { return f.Releases[d] }); failure.Undecided() {
			return failure
		}
		rule, rel, t.Cause = Intermediate, f.Releases[t.Release.Digest], rollout.CatchingUp
	}
	back := t.Cause == rollout.GoingBack
	w := update.Wanted{Release: t.Release, MayArm: t.May == rollout.MayArm && (!f.Halted || back) && f.Alarm == ""}
	if f.Labels != nil {
		w.Variant = rel.For(f.Labels)
	}
	if back {
		w.Kind = update.Revert
	} else if t.Cause == rollout.CatchingUp {
		w.Kind = update.CatchUp
	}
	if !f.addRollout(&w, c, t) {
		return missing(Document{Plan: f.Order.Rollout.Plan})
	}
	if !back && t.Release.Counter >= c.Runs.Counter { // a rollback does not wait for dependencies
		f.addNeeds(&w, rel, settings)
	}
	return Assignment{Rule: rule, Event: w}
}

// addRollout relates w to the order's rollout. It returns false if it needs that rollout's plan.
func (f *Facts) addRollout(w *update.Wanted, c *Component, t rollout.Target) bool {
	r := f.Order.Rollout
	if r == nil {
		return true
	}
	p := f.Plans[r.Plan]
	w.Rollout, w.Unrelated = r.ID, r.Release != t.Release && (w.Kind != update.Revert || r.Release != c.Runs)
	if w.Unrelated && t.Cause == rollout.InRollout { // settings that a rollout carries
		if p == nil && f.carriesSettings() {
			return false
		}
		if w.Unrelated = f.carried(r.Release) != t.Release; w.Unrelated {
			w.Rollout = f.Order.Rollouts // the order may show an older rollout, and a failure must not seem to predate its own
		}
	}
	switch {
	case r.Release.Digest != t.Release.Digest:
	case p == nil:
		return f.doesWithout(r.Plan)
	default:
		w.Unrelated = !includes(p, c.Robot) && w.Kind != update.Revert
		w.MinHealthy = time.Duration(p.MinHealthySeconds) * time.Second
		w.HealthyDeadline = time.Duration(p.HealthyDeadlineSeconds) * time.Second
		if !f.Halted && f.Alarm == "" {
			w.Replaces = p.Choice.Replaces
		}
	}
	return true
}

// carriesSettings reports whether a plan may name settings, and this robot can read them.
func (f *Facts) carriesSettings() bool {
	return f.Order.Level >= feature.CarriedSettings && !f.outdated()
}

// carried returns the settings that the order's rollout carries with a release, or zero. An assignment of
// that release is decided only once the plan is known.
func (f *Facts) carried(release manifest.Ref) manifest.Ref {
	if r := f.Order.Rollout; r != nil && r.Release == release && f.carriesSettings() {
		return f.Plans[r.Plan].Settings
	}
	return manifest.Ref{}
}

// addNeeds makes w wait for the components that its release needs.
func (f *Facts) addNeeds(w *update.Wanted, rel *manifest.Release, settings uint64) {
	carried := f.carried(w.Release)
	wait := f.unmetNeeds(rel, max(settings, carried.Counter))
	if !carried.IsZero() && f.Settings != nil && f.Settings.Pin != nil {
		wait = cause.Cause{Code: cause.AwaitsComponent, Components: []string{fleetconfig.Component}, Detail: "settings version " + carried.Version + ", but its settings are pinned"}
	}
	if wait.Code == cause.MissingComponent {
		w.Variant = nil
	}
	w.Unconfigured = slices.Contains(wait.Components, fleetconfig.Component)
	w.WaitsCode, w.Waits = wait.Code, wait.Detail
}

// unmetNeeds describes the dependencies of a release that the committed releases do not satisfy, or returns the
// zero Cause. The robot is about to have the settings with the counter settings.
func (f *Facts) unmetNeeds(rel *manifest.Release, settings uint64) cause.Cause {
	pending := *rel
	pending.Needs = slices.DeleteFunc(slices.Clone(rel.Needs), func(n manifest.Need) bool {
		return n.Component == fleetconfig.Component && n.Counter <= settings
	})
	if why := f.MissingComponent(&pending, func(name string) bool { return f.named(name) != nil }); why.Code != "" {
		return why
	}
	var waits, components []string
	for _, need := range pending.Needs {
		if c := f.named(need.Component); c.Committed.Counter < need.Counter {
			waits, components = append(waits, f.describeNeed(need)+", runs "+c.CommittedName), append(components, need.Component)
		}
	}
	if len(waits) == 0 {
		return cause.Cause{}
	}
	return cause.Cause{Code: cause.AwaitsComponent, Components: components, Detail: strings.Join(waits, "; ")}
}

// MissingComponent describes a dependency of a release on a component that a robot does not have, or returns
// the zero Cause.
func (s *Swarm) MissingComponent(rel *manifest.Release, has func(component string) bool) cause.Cause {
	for _, need := range rel.Needs {
		if !has(need.Component) {
			return cause.Cause{Code: cause.MissingComponent, Detail: fmt.Sprintf("%s, and %s %s needs %s", need.Component, rel.Component, rel.Version, s.describeNeed(need))}
		}
	}
	return cause.Cause{}
}

// describeNeed formats a dependency as "models 2.1".
func (s *Swarm) describeNeed(need manifest.Need) string {
	if r, ok := s.Catalog.ByCounter(need.Component, need.Counter); ok {
		return need.Component + " " + r.Version
	}
	return fmt.Sprintf("%s (release counter %d)", need.Component, need.Counter)
}

// NextIntermediate returns the first release on the upgrade path from the running release to a target, or an
// undecided assignment. It follows the releases' From lists for at most the given number of steps.
func (s *Swarm) NextIntermediate(to, running manifest.Ref, steps int, release func(manifest.Digest) *manifest.Release) (manifest.Ref, Assignment) {
	rel := release(to.Digest)
	switch {
	case rel == nil:
		return to, missing(Document{Release: to})
	case rel.MayReplace(running):
		return to, Assignment{}
	case steps == 0:
		return to, Assignment{Rule: NoUpgradePath, Reason: "too many intermediate releases are needed from " + running.Version}
	}
	for _, version := range rel.From {
		from, ok := s.Catalog.ByVersion(rel.Component, version)
		if !ok || s.Order.Quarantined(from.Digest) || from.Counter <= running.Counter {
			continue
		}
		if next, failure := s.NextIntermediate(from, running, steps-1, release); failure.Rule != NoUpgradePath {
			return next, failure
		}
	}
	return to, Assignment{Rule: NoUpgradePath, Reason: DescribeUpgradePath(rel, running)}
}

// DescribeUpgradePath explains why a release cannot replace the running release directly.
func DescribeUpgradePath(rel *manifest.Release, running manifest.Ref) string {
	return fmt.Sprintf("%s %s can only be installed over %s, but this robot runs %s", rel.Component, rel.Version, strings.Join(rel.From, ", "), running.Version)
}
