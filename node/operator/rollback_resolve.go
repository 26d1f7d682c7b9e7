package operator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// maxListedRobots is the maximum number of robots that a question names for one release.
const maxListedRobots = 8

// rollbackFacts is the input from which a rollback is resolved. Its methods do no I/O.
type rollbackFacts struct {
	Swarm
	rollout    *node.RolloutView // the requested rollout, or else the latest
	component  string
	to         manifest.Ref // the requested target; zero selects the release before the rollout
	nodes      *node.Nodes  // set if the target is the active release
	selections selections   // of the component
}

// A rollback takes a component from one release to another.
type rollback struct {
	component string
	from      manifest.Ref
	to        manifest.Ref // the active release afterwards
	intent    rollout.Intent
	question  string         // for the operator's confirmation
	settings  []manifest.Ref // the releases of the fleet configuration that are rolled back with it
	partial   bool           // it also removes the releases of completed partial rollouts
	newer     []manifest.Ref // the releases above the active one that it removes; see aboveActive
	selected  manifest.Ref   // the requested target, if it is the release of a partial rollout
	others    []manifest.Ref // the selected releases that it blocks in addition to from
	// standalone is true if from is not the release of the intent's rollout, so that the status of that
	// rollout does not show the progress.
	standalone bool
	// byName sends the voters a rollout.Withdrawal instead of an intent. An intent relies on their
	// record of earlier rollouts, which a re-bootstrap may have lost.
	byName bool
}

// resolve returns the rollback that the request means, or the reason why there is none.
func (f *rollbackFacts) resolve() (b rollback, err error) {
	r, active, goal := f.rollout, f.Active(f.component), f.to.Version
	b = rollback{
		component: f.component, from: r.Release.Ref(), to: f.to,
		intent:     rollout.Intent{Verb: rollout.VerbRollback, Rollout: r.ID, To: f.to},
		standalone: r.StatusValue() == order.Reverted || f.component != r.Component,
	}
	switch {
	case f.to.IsZero():
		target := f.defaultTarget(r)
		b.to, goal, err = target.Ref(), target.String(), f.checkHasDefaultTarget()
	case f.to == active:
		err = f.resolveToActive(&b)
	case f.selections.robots(f.to) != nil:
		goal, err = active.Version, f.resolveToSelected(&b)
	case b.standalone: // whichever rollout installed the active release
		b.from = active
	}
	b.question = f.question(&b, goal)
	return b, err
}

// question returns the question that confirms b. goal names the release that is active afterwards.
func (f *rollbackFacts) question(b *rollback, goal string) string {
	var targets []string
	rest := f.withOpened().robots(b.from)
	for _, e := range f.selections {
		robots := common(rest, e.Robots)
		if len(robots) > 0 && e.Release.Counter < b.from.Counter && !slices.Contains(b.others, e.Release.Ref()) {
			targets = append(targets, e.Release.Version+" on "+human.JoinFirst(robots, maxListedRobots, ", "))
			rest = slices.DeleteFunc(slices.Clone(rest), func(name string) bool { return slices.Contains(robots, name) })
		}
	}
	if len(targets) == 0 {
		targets = []string{goal + " on all robots"}
	} else if len(rest) > 0 {
		targets = append(targets, goal+" on its other robots")
	}
	blocked := b.from.Version
	for _, r := range b.others {
		blocked += ", " + r.Version
	}
	return fmt.Sprintf("Roll back %s from %s to %s, and block %s?", b.component, b.from.Version, strings.Join(targets, " and to "), blocked)
}

// checkHasDefaultTarget returns an error if the rollout cannot be rolled back without a named target.
func (f *rollbackFacts) checkHasDefaultTarget() error {
	r := f.rollout
	if r.StatusValue() == order.Reverted {
		next := "there is no earlier release to roll back to; to ship a fixed release, run: starling ship PATH --version V"
		if r.Component == fleetconfig.Component {
			next = NextStep(r)
		}
		if previous := f.componentNamed(r.Component).Previous; previous != nil {
			next = fmt.Sprintf("to roll back the active release as well, run: starling rollback --to %s/%s", r.Component, previous)
		}
		if active := f.Active(r.Component); len(f.selections) > 0 && !active.IsZero() {
			next = fmt.Sprintf("to roll back the earlier partial rollouts as well, run: starling rollback --to %s/%s", r.Component, active.Version)
		}
		return problem(api.Refused, next, "nothing to roll back: %s", r.Text)
	}
	kept := r.From != nil && r.From.Digest == f.Active(r.Component).Digest // a partial or expired rollout
	if !r.Final || kept || !f.isFirstRelease(r.Component) {
		return nil
	}
	next := "ship a fixed release, or restore an adopted program by running this on each robot that has one: sudo starling rollback --local"
	switch r.Component {
	case manifest.AgentComponent:
		next = "ship the older package: starling ship --component agent FILE.deb --version V; or run on each robot: sudo starling rollback --local --component agent"
	case fleetconfig.Component:
		next = "remove the values with starling config unset, then run: starling config apply"
	case manifest.DefaultComponent:
	default:
		next += " --component " + r.Component + "; to stop a component that a release has added, run: starling component rm " + r.Component
	}
	return problem(api.Refused, next, "cannot roll back: %s is the first release of %s, so the swarm has no rollback target", &r.Release, r.Component)
}

// resolveToActive completes a rollback whose target is the active release. It removes the newer releases
// that only some robots have.
func (f *rollbackFacts) resolveToActive(b *rollback) error {
	r := f.rollout
	installedActive := r.StatusValue() == order.Finished && r.Release.Digest == f.to.Digest
	b.standalone, b.byName = b.standalone || installedActive, installedActive
	if b.standalone || r.Final {
		b.newer = aboveActive(f.nodes, f.component, f.to)
	}
	switch {
	case !b.standalone:
		if f.to != r.From.Ref() { // the voters accept no other named target than From
			b.intent.To = manifest.Ref{}
		}
	case len(b.newer) == 0 || f.Status.Order.Level < feature.KeptReleases:
		return problem(api.Refused, "starling status", "%s %s is already the active release", f.component, f.to.Version)
	case (f.Status.Rollout == nil || installedActive) && !f.recordsDirectRollback():
		return rebootstrapError(f.nodes, f.component, b.newer[0])
	default:
		b.from, b.partial = b.newer[0], true
	}
	if b.standalone || r.Final && !b.intent.To.IsZero() { // robots would otherwise return to these releases
		b.alsoBlock(f.selections)
	}
	return nil
}

// resolveToSelected completes a rollback whose target is the release of a partial rollout. It blocks the
// newer releases of that rollout's robots, and the active release stays.
func (f *rollbackFacts) resolveToSelected(b *rollback) error {
	robots := f.selections.robots(f.to)
	newer := slices.DeleteFunc(f.withOpened(), func(e node.SelectionView) bool {
		return e.Release.Counter <= f.to.Counter || len(common(robots, e.Robots)) == 0
	})
	switch {
	case len(newer) == 0:
		return problem(api.Refused, "starling status", "nothing to roll back: no robot that is selected for %s %s has a newer release", f.component, f.to.Version)
	case len(newer) > rollout.MaxWithdrawn:
		return problem(api.Refused, fmt.Sprintf("starling rollback --to %s/%s", f.component, f.Active(f.component).Version),
			"cannot roll back to %s: its robots have %d newer releases, but the limit is %d", f.to.Version, len(newer), rollout.MaxWithdrawn)
	}
	b.from, b.to, b.selected, b.standalone, b.byName = newer[0].Release.Ref(), f.Active(f.component), f.to, true, true
	b.alsoBlock(newer)
	return nil
}

// alsoBlock adds the given releases to those that b removes.
func (b *rollback) alsoBlock(all selections) {
	for _, e := range all {
		if r := e.Release.Ref(); r != b.from {
			if b.others = append(b.others, r); !slices.Contains(b.newer, r) {
				b.newer = append(b.newer, r)
			}
		}
	}
}

// selections are the selections of one component, newest release first.
type selections []node.SelectionView

func selectionsOf(component string, all []node.SelectionView) selections {
	all = slices.DeleteFunc(slices.Clone(all), func(e node.SelectionView) bool { return e.Release.Component != component })
	slices.SortStableFunc(all, func(a, b node.SelectionView) int { return cmp.Compare(b.Release.Counter, a.Release.Counter) })
	return all
}

// robots returns the robots that are selected for a release, or nil.
func (all selections) robots(release manifest.Ref) []string {
	return lists.First(all, func(e node.SelectionView) bool { return e.Release.Digest == release.Digest }).Robots
}

// withOpened returns a copy of f.selections that includes the robots which f.rollout has reached. That
// rollout may be open, or may have completed after the node copied the selections.
func (f *rollbackFacts) withOpened() selections {
	all, r := slices.Clone(f.selections), f.rollout
	if all.robots(r.Release.Ref()) == nil && !f.isBlocked(r.Release.Digest) {
		all = append(all, node.SelectionView{Release: r.Release, Robots: r.Opened})
	}
	return selectionsOf(f.component, all)
}

// common returns the names that are in both lists.
func common(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(name string) bool { return !slices.Contains(b, name) })
}

func (s Swarm) isBlocked(release manifest.Digest) bool {
	return slices.ContainsFunc(s.Status.Quarantine, func(q node.ReleaseName) bool { return q.Digest == release })
}

// defaultTarget returns the release to which a rollback of r leads. That is r.From, unless another
// operator has rolled r.From back while r was open.
func (s Swarm) defaultTarget(r *node.RolloutView) *node.ReleaseName {
	c := s.componentNamed(r.Component)
	switch {
	case c.Name == "" || r.From == nil || !s.isBlocked(r.From.Digest):
		return r.From
	case c.Active.Ref().Digest == r.Release.Digest:
		return cmp.Or(c.Previous, r.From)
	}
	return c.Active
}

// aboveActive returns the releases of a component that are newer than the active release and that
// some robot runs, newest first. They remain after a partial, replaced or discarded rollout.
func aboveActive(all *node.Nodes, component string, active manifest.Ref) (newer []manifest.Ref) {
	for i := range all.Nodes {
		for _, rep := range all.Nodes[i].Reports {
			if r := rep.Running.Ref(); rep.Component == component && r.Counter > active.Counter && !slices.Contains(newer, r) {
				newer = append(newer, r)
			}
		}
	}
	slices.SortStableFunc(newer, func(a, b manifest.Ref) int { return cmp.Compare(b.Counter, a.Counter) })
	return newer
}

// rebootstrapError returns the error for rolling back a release that robots installed before the
// swarm was re-bootstrapped. Below rollout.IntermittentLevel, the voters can block a release only if
// they know its rollout.
func rebootstrapError(all *node.Nodes, component string, release manifest.Ref) error {
	var names []string
	for i := range all.Nodes {
		if n := &all.Nodes[i]; !n.Revoked && n.Runs(component, release.Digest) {
			names = append(names, string(n.ID))
		}
	}
	on := strings.Join(names, ",")
	return problem(api.Refused, fmt.Sprintf("ship a newer release, or run starling rollout start %s/%s --only %s and then starling rollback", component, release.Version, on),
		"cannot roll back: %s installed %s before the swarm was re-bootstrapped, and the voters have no record of that rollout", on, release.Version)
}

// isFirstRelease reports whether a component has an active release but no previous release.
func (s Swarm) isFirstRelease(component string) bool {
	c := s.componentNamed(component)
	return c.Active != nil && c.Previous == nil
}
