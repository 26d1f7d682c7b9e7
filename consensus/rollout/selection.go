package rollout

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// maxSelections bounds State.Selections. At the bound the oldest entry is dropped.
const maxSelections = 32

// A Selection is the result of a completed partial rollout (Choice.Only): the release, and the robots
// that should run it instead of the active release.
type Selection struct {
	_         struct{} `cbor:",toarray"`
	Component string
	Release   manifest.Ref
	Robots    member.Set
}

// Selections lets robots catch up with partial rollouts, oldest first. A robot has at most two entries
// per component: its release and, from ApartLevel on, the previous one as the target of a rollback. It is
// empty below IntermittentLevel, and is never modified in place.
type Selections []Selection

// recordSelection records that the partial rollout r has completed. A robot that is already selected
// for a newer release keeps that selection, as it would keep the release.
func (s *State) recordSelection(r *Rollout) {
	p := &r.Plan
	if s.Level < feature.StoredSelections || p.isDowngrade() {
		return
	}
	added := Selection{Component: p.Component, Release: p.Release, Robots: intersect(p.Choice.Only, r.Extract.Robots)}
	all := slices.Clone(s.Selections)
	for i := range all {
		switch old := &all[i]; {
		case old.Component != p.Component:
		case old.Release == p.Release:
			added.Robots, old.Robots = union(added.Robots, old.Robots), nil
		case old.Release.Counter > p.Release.Counter:
			added.Robots = minus(added.Robots, old.Robots)
		case s.Level >= feature.PreviousSelection:
			old.Robots = minus(old.Robots, intersect(added.Robots, s.Selections.between(old.Release, p)))
		default:
			old.Robots = minus(old.Robots, added.Robots)
		}
	}
	s.Selections = append(all, added)
	s.pruneSelections()
}

// between returns the robots that are selected for a release newer than old and older than that of p.
func (all Selections) between(old manifest.Ref, p *Plan) (robots member.Set) {
	for _, e := range all {
		if e.Component == p.Component && old.Counter < e.Release.Counter && e.Release.Counter < p.Release.Counter {
			robots = union(robots, e.Robots)
		}
	}
	return robots
}

// pruneSelections drops the selections that are empty, or whose release is blocked or is not newer
// than the active release. They do not return if that release is rolled back or unblocked later.
func (s *State) pruneSelections() {
	all := slices.DeleteFunc(slices.Clone(s.Selections), func(e Selection) bool {
		c := s.component(e.Component)
		return len(e.Robots) == 0 || c == nil || e.Release.Counter <= c.Active.Counter || s.quarantined(e.Release.Digest)
	})
	if s.Selections = all[max(0, len(all)-maxSelections):]; len(all) == 0 {
		s.Selections = nil // matches the decoded form
	}
}

// Deselect returns a copy of s that selects none of the given robots for any release, so that their
// indexes can pass to new members. All rollouts must have ended.
func (s *State) Deselect(robots member.Set) *State {
	s = s.Clone()
	s.Selections = slices.Clone(s.Selections)
	for i := range s.Selections {
		s.Selections[i].Robots = minus(s.Selections[i].Robots, robots)
	}
	s.pruneSelections()
	if r := s.Rollout; r != nil { // the order shows its robots, which counts as a selection; see For
		r.Recalled = union(r.Recalled, intersect(r.Opened, robots))
	}
	return s
}

// Keeps reports whether robots may keep a release that is newer than the active one. The list of blocks is
// bounded, so it looks for a rollout of the release that was not rolled back.
func (s *State) Keeps(release manifest.Digest) bool {
	offers := func(r *Rollout) bool { return r.Plan.Release.Digest == release || r.Plan.Settings.Digest == release }
	return !s.quarantined(release) && (slices.ContainsFunc(s.openRollouts(), offers) ||
		slices.ContainsFunc(s.Kept, func(k Kept) bool { return k.Digest == release }) ||
		slices.ContainsFunc(s.Selections, func(e Selection) bool { return e.Release.Digest == release }))
}

// Includes reports whether robot i is selected for any release.
func (all Selections) Includes(i member.Index) bool {
	return slices.ContainsFunc(all, func(e Selection) bool { return e.Robots.Has(int(i)) })
}

// MaySelect reports whether an open partial rollout includes robot i.
func (s *State) MaySelect(i member.Index) bool {
	return slices.ContainsFunc(s.openRollouts(), func(r *Rollout) bool { return r.Plan.Choice.Only.Has(int(i)) })
}

// For returns the release of a component that a completed partial rollout has selected for robot i,
// if the order o still allows it. The order itself proves the selection while it shows that rollout,
// at any feature level.
func (all Selections) For(o *order.Order, i member.Index, component string) (release manifest.Ref, ok bool) {
	if r := o.Rollout; r != nil && r.Status == order.Finished {
		all = append(slices.Clip(all), Selection{Component: r.Component, Release: r.Release, Robots: r.Opened})
	}
	c := o.Component(component)
	if c == nil || blocksAllNewer(o) {
		return release, false
	}
	for _, e := range all {
		if e.Component == component && e.Robots.Has(int(i)) && e.Release.Counter > max(c.Active.Counter, release.Counter) && !o.Quarantined(e.Release.Digest) {
			release, ok = e.Release, true
		}
	}
	return release, ok
}

// Target is like TargetFor, but a robot that has missed a partial rollout catches up with it. A robot
// that leaves a blocked release returns to its selected release, if that is older.
func (all Selections) Target(o *order.Order, me member.Index, component string, runs manifest.Ref) Target {
	t := TargetFor(o, me, component, runs)
	release, ok := all.For(o, me, component)
	if ok && t.Cause == GoingBack && release.Counter < runs.Counter {
		t.Release = release
	}
	if !ok || release.Counter <= runs.Counter || t.Cause == GoingBack || t.Cause == InRollout && t.Release.Counter > release.Counter {
		return t
	}
	if t.Cause == InRollout && t.May == MayArm { // the rollout's batch waits for this robot
		return t
	}
	return Target{Cause: CatchingUp, Release: release, May: MayArm, Reason: "catching up with the release that was selected for this robot"}
}
