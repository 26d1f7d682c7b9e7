package rollout

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
)

// From RecoveryLevel on, the state records the dependencies (manifest.Need) of releases, so that no
// rollback or downgrade removes a release that another component needs.

// maxKeptNeeds bounds the entries of State.Needs that belong to releases in State.Kept. At the
// bound the oldest entry is dropped. The other entries are bounded by three per component.
const (
	maxKeptNeeds = 8
	maxNeeds     = maxKeptNeeds + 3*order.MaxComponents
)

// releaseNeeds holds the dependencies of one release.
type releaseNeeds struct {
	_      struct{} `cbor:",toarray"`
	Digest manifest.Digest
	Needs  []manifest.Need
}

// needsOf returns the recorded dependencies of a release.
func (s *State) needsOf(release manifest.Digest) []manifest.Need {
	if i := slices.IndexFunc(s.Needs, func(n releaseNeeds) bool { return n.Digest == release }); i >= 0 {
		return s.Needs[i].Needs
	}
	return nil
}

// recordNeeds stores the dependencies of the release of s.Rollout, which has just started. It drops
// the entries of releases that are not active, previous, rolling out or kept.
func (s *State) recordNeeds(needs []manifest.Need) {
	if s.Level < recordsDependencies {
		return
	}
	all, release := s.Needs, s.Rollout.Plan.Release.Digest
	if len(needs) > 0 && s.needsOf(release) == nil {
		all = append(slices.Clip(all), releaseNeeds{Digest: release, Needs: needs})
	}
	var out []releaseNeeds
	kept := 0
	for _, n := range slices.Backward(all) {
		switch {
		case slices.ContainsFunc(s.Components, func(c order.Component) bool { return c.Active.Digest == n.Digest || c.Previous.Digest == n.Digest }),
			slices.ContainsFunc(s.openRollouts(), func(r *Rollout) bool { return r.Plan.Release.Digest == n.Digest }):
		case kept < maxKeptNeeds && slices.ContainsFunc(s.Kept, func(k Kept) bool { return k.Digest == n.Digest }):
			kept++
		default:
			continue
		}
		out = append(out, n)
	}
	slices.Reverse(out)
	s.Needs = out
}

// provided returns the counter of a component's active release, and the highest counter among its
// releases that robots may keep or install.
func (s *State) provided(component string) (active, highest uint64) {
	if c := s.component(component); c != nil {
		active, highest = c.Active.Counter, c.Active.Counter
	}
	for _, k := range s.Kept {
		if k.Component == component {
			highest = max(highest, k.Counter)
		}
	}
	_, release := s.installing(component)
	return active, max(highest, release.Counter)
}

// installing returns the open rollout that installs a release of a component, and that release. It
// returns nil and zero if there is none, or if the rollout is rolling back.
func (s *State) installing(component string) (*Rollout, manifest.Ref) {
	for _, r := range s.openRollouts() {
		switch {
		case r.Status == order.RollingOff:
		case r.Plan.Component == component:
			return r, r.Plan.Release
		case component == fleetconfig.Component && !r.Plan.Settings.IsZero():
			return r, r.Plan.Settings
		}
	}
	return nil, manifest.Ref{}
}

// awaitNeeds makes s.Rollout, which has just started, wait for the dependencies that other rollouts are
// installing. It does nothing below IntermittentLevel.
func (s *State) awaitNeeds(needs []manifest.Need) {
	for _, n := range needs {
		active, _ := s.provided(n.Component)
		if by, release := s.installing(n.Component); s.Level >= feature.AwaitDependencies && by != s.Rollout && active < n.Counter && n.Counter <= release.Counter {
			s.Rollout.Awaited = append(s.Rollout.Awaited, n)
		}
	}
}

// needsWait returns the reason why the rollout r cannot enter its first stage, or nil. The code is
// cause.RolloutAwaitsNeed, or cause.RolloutNeedLost if the wait is in vain.
func (s *State) needsWait(r *Rollout) (why cause.Reason) {
	for _, n := range r.Awaited {
		active, _ := s.provided(n.Component)
		selected := slices.ContainsFunc(s.Kept, func(k Kept) bool { return k.Component == n.Component && k.Counter >= n.Counter && k.Meant })
		switch by, release := s.installing(n.Component); {
		case active >= n.Counter:
		case release.Counter < n.Counter && !selected:
			return because(cause.RolloutNeedLost, nil, n.Component)
		case release.Counter < n.Counter:
		case by.ID > r.ID && slices.ContainsFunc(by.Awaited, func(m manifest.Need) bool { return m.Component == r.Plan.Component }): // they would wait for each other
		default:
			why = because(cause.RolloutAwaitsNeed, nil, by.ID, n.Component, release.Version)
		}
	}
	return why
}

// lostNeed returns a component that the release needs at a version which the earlier state provided
// and s does not. It returns "" if there is none.
func (s *State) lostNeed(earlier *State, release manifest.Digest) string {
	for _, n := range s.needsOf(release) {
		wasActive, wasHighest := earlier.provided(n.Component)
		active, highest := s.provided(n.Component)
		if active < n.Counter && n.Counter <= wasActive || highest < n.Counter && n.Counter <= wasHighest {
			return n.Component
		}
	}
	return ""
}

// strandedKept returns the index in Kept of a release that has lost a dependency since the earlier
// state, or -1.
func (s *State) strandedKept(earlier *State) int {
	return slices.IndexFunc(s.Kept, func(k Kept) bool { return s.aboveActive(k) && s.lostNeed(earlier, k.Digest) != "" })
}

// blockStranded blocks the releases in Kept that have lost a dependency since the earlier state.
func (s *State) blockStranded(earlier *State) {
	for i := s.strandedKept(earlier); i >= 0; i = s.strandedKept(earlier) {
		k := s.Kept[i]
		s.quarantine(k.Component, manifest.Ref{Counter: k.Counter, Digest: k.Digest})
	}
}

// stranded describes an active release or an open rollout that has lost a dependency since the
// earlier state, and the remedy. It returns nil if there is none. The clause has the given code.
func (s *State) stranded(earlier *State, code cause.Code) cause.Reason {
	for _, c := range s.Components {
		if r := s.unfinishedOf(c.Name); r != nil && r.Status != order.RollingOff && len(r.Awaited) == 0 { // see needsWait
			if need := s.lostNeed(earlier, r.Plan.Release.Digest); need != "" {
				return because(code, nil, c.Name, r.Plan.Release.Version, need, r.ID)
			}
		}
		need := s.lostNeed(earlier, c.Active.Digest)
		switch {
		case need == "":
		case c.Previous.IsZero() || s.lostNeed(earlier, c.Previous.Digest) != "":
			return because(code, nil, c.Name, c.Active.Version, need)
		default:
			return because(code, nil, c.Name, c.Active.Version, need, "", c.Previous.Version)
		}
	}
	return nil
}

// rollbackWithNeeds executes an operator's rollback unless it would leave an active release or an
// open rollout without a dependency. Releases that only some robots keep are rolled back with it.
func (s *State) rollbackWithNeeds(in *Intent) error {
	if len(s.Needs) == 0 {
		return s.rollback(in)
	}
	earlier := s.Clone()
	if err := s.rollback(in); err != nil {
		return err
	}
	s.blockStranded(earlier)
	if why := s.stranded(earlier, cause.NoteNeeded); why != nil {
		return fmt.Errorf("%w: %s", ErrForbidden, why)
	}
	for _, c := range s.Components {
		if c.Active == earlier.component(c.Name).Active {
			continue
		}
		for _, n := range s.needsOf(c.Active.Digest) {
			if _, highest := s.provided(n.Component); highest < n.Counter {
				return fmt.Errorf("%w: %s %s needs a newer release of %s than the swarm has; roll out that release first", ErrForbidden, c.Name, c.Active.Version, n.Component)
			}
		}
	}
	return nil
}

// revertBlocker returns the reason why a failed gate must hold s.Rollout instead of rolling it
// back, or nil. A gate never rolls back the releases of other components, because they are healthy.
func (s *State) revertBlocker() cause.Reason {
	if len(s.Needs) == 0 {
		return nil
	}
	after := s.Clone()
	after.revert(nil)
	if why := after.stranded(s, cause.RolloutRollbackBlocked); why != nil {
		return why
	}
	if i := after.strandedKept(s); i >= 0 {
		return because(cause.RolloutRollbackBlocked, nil, after.Kept[i].Component, "", "", s.Rollout.ID)
	}
	return nil
}

// checkDowngradeNeeds returns an error if another component needs the release that the downgrade p
// would replace.
func (s *State) checkDowngradeNeeds(p *Plan) error {
	if len(s.Needs) == 0 || s.component(p.Component) == nil {
		return nil
	}
	after := s.Clone()
	after.component(p.Component).Active = p.Release
	if why := after.stranded(s, cause.NoteNeeded); why != nil {
		return fmt.Errorf("%w: %s", ErrForbidden, why)
	}
	return nil
}
