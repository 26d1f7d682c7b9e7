package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
)

// A TargetFault is the reason why a rollback may not make a release active.
type TargetFault uint8

// The results of CheckRollbackTarget.
const (
	TargetPermitted  TargetFault = iota
	TargetMissing                // no release is given
	TargetUnlisted               // it is neither the previous release nor a fallback
	TargetBelowFloor             // its counter is below the security floor
	TargetBlocked
)

// CheckRollbackTarget decides whether a rollback may replace the active release of c with the release to.
// The voters, the robots that follow a Withdrawal and the operator all apply this rule. fallbacks are
// those of the active release, and blocked reports whether the target is blocked.
func CheckRollbackTarget(c *order.Component, to manifest.Ref, fallbacks []manifest.Ref, blocked bool) TargetFault {
	switch {
	case to.IsZero():
		return TargetMissing
	case to != c.Previous && !slices.Contains(fallbacks, to):
		return TargetUnlisted
	case to.Counter < c.Floor:
		return TargetBelowFloor
	case blocked:
		return TargetBlocked
	}
	return TargetPermitted
}

// rollback rolls an unfinished rollout back to the previously active release. Ended rollouts are
// handled by rollbackActive. The release is blocked if any robot may have installed it.
func (s *State) rollback(in *Intent) error {
	r := s.Rollout
	why := legacy.CommandReason(cause.RolloutRolledBack, in.Reason)
	c := s.componentListing(in.To)
	switch {
	case r != nil && c != nil && c.Name != r.Plan.Component && s.Level >= feature.ConcurrentRollouts: // targets an ended concurrent rollout
		if o := s.unfinishedOf(c.Name); o != nil {
			return fmt.Errorf("%w: roll back rollout %d (%s) first", ErrBusy, o.ID, c.Name)
		}
		return s.rollbackActive(in, why)
	case r == nil || r.Status == order.Finished || r.Status == order.Reverted:
		return s.rollbackActive(in, why)
	case !in.To.IsZero() && in.To != r.Plan.From:
		return fmt.Errorf("%w: rollout %d has not completed, so it can only roll back to %s; roll it back first, then roll back to %s", ErrForbidden, r.ID, r.Plan.From, in.To)
	case r.Status == order.RollingOff:
		return nil
	}
	s.blockKept(r.Plan.Component, s.leavesSelections(in))
	s.startRollback(why)
	return nil
}

// rollbackActive replaces a component's active release with the previous release, or with a
// fallback that the active release lists. If the intent names no target release, the component is
// that of the last rollout. If the intent names a target, the component is the one to which the
// target belongs, because the last rollout may have failed or may be for another component.
func (s *State) rollbackActive(in *Intent, why cause.Reason) error {
	r, to := s.Rollout, in.To
	if r != nil && r.Status == order.Finished && len(r.Plan.Choice.Only) > 0 && (to.IsZero() || to == r.Plan.From) {
		s.quarantine(r.Plan.Component, r.Plan.Release) // the other robots still run the active release
		s.blockAbandoned(r.Plan.Component)
		if s.leavesSelections(in) {
			s.blockKept(r.Plan.Component, true)
		}
		r.Status = order.Reverted
		s.setReason(why)
		return nil
	}
	c := s.componentListing(to)
	if c == nil && r != nil {
		c = s.component(r.Plan.Component)
	}
	if c == nil {
		return fmt.Errorf("%w: specify the release to roll back to", ErrNoRollout)
	}
	last := r != nil && r.Status == order.Finished && c.Name == r.Plan.Component // r installed the active release
	switch {
	case !last && (to.IsZero() || to == c.Active):
		s.blockKept(c.Name, !to.IsZero())
		return nil // the active release stays
	case to.IsZero():
		to = c.Previous
	}
	switch CheckRollbackTarget(c, to, s.fallbacks(c.Name), s.quarantined(to.Digest)) {
	case TargetMissing:
		return fmt.Errorf("%w: %s has no previous release; specify a fallback release", ErrForbidden, c.Active)
	case TargetUnlisted:
		return fmt.Errorf("%w: %s does not list %s as a fallback release", ErrForbidden, c.Active, to)
	case TargetBelowFloor:
		return fmt.Errorf("%w: %s is below the security floor (the lowest allowed release counter is %d)", ErrForbidden, to, c.Floor)
	case TargetBlocked:
		return fmt.Errorf("%w: the rollback target %s is blocked", ErrForbidden, to)
	}
	was := c.Active
	s.quarantine(c.Name, was)
	c.Active, c.Previous = to, manifest.Ref{}
	s.setFallbacks(c.Name, nil)
	s.blockAbandoned(c.Name)
	s.rollBackCarried(c)
	switch {
	case r == nil:
	case last:
		r.Status = order.Reverted
		if s.setReason(why); s.Level < storesReasonCodes {
			r.Reason = legacy.FormatRolloutReason(why) // released builds keep control characters here
		}
	case !r.ended(): // keep its own reason
	default:
		s.setReason(withDetail(because(cause.RolloutOtherRolledBack, nil, c.Name, was.Version), in.Reason))
	}
	return nil
}

// leavesSelections reports whether a rollback of s.Rollout, which has not made its release active, also
// blocks the releases of earlier partial rollouts. It does so if the rollout has ended and the intent names
// the active release. Otherwise robots return to their selected release.
func (s *State) leavesSelections(in *Intent) bool {
	return s.Level >= feature.PreviousSelection && s.Rollout.Status.Final() && !in.To.IsZero()
}

// blockAbandoned blocks the replaced and expired releases that robots would keep after a rollback.
// It does nothing below RecoveryLevel.
func (s *State) blockAbandoned(component string) {
	if s.Level >= blocksAbandoned {
		s.blockKept(component, false)
	}
}

// componentListing returns the component that has the given release as its active, previous or
// fallback release, or nil. A release belongs to only one component.
func (s *State) componentListing(to manifest.Ref) *order.Component {
	if to.IsZero() {
		return nil
	}
	for i := range s.Components {
		if c := &s.Components[i]; to == c.Active || to == c.Previous || slices.Contains(s.fallbacks(c.Name), to) {
			return c
		}
	}
	return nil
}

// fallbacks returns the fallbacks of a component's active release.
func (s *State) fallbacks(component string) []manifest.Ref {
	if i, found := s.fallbackEntry(component); found {
		return s.Fallbacks[i].Releases
	}
	return nil
}

// setFallbacks replaces a component's fallbacks. An empty list removes the entry.
func (s *State) setFallbacks(component string, to []manifest.Ref) {
	i, found := s.fallbackEntry(component)
	switch {
	case len(to) == 0 && found:
		s.Fallbacks = slices.Delete(s.Fallbacks, i, i+1)
	case len(to) == 0:
	case found:
		s.Fallbacks[i].Releases = to
	default:
		s.Fallbacks = slices.Insert(s.Fallbacks, i, Fallbacks{Component: component, Releases: to})
	}
}

func (s *State) fallbackEntry(component string) (int, bool) {
	return slices.BinarySearchFunc(s.Fallbacks, component, func(f Fallbacks, name string) int { return strings.Compare(f.Component, name) })
}

// maxBlocked bounds State.Blocked and State.Kept. At the bound the oldest entry is dropped.
const maxBlocked = 256

// Blocked is a failed release. It may run again only if a plan overrides the block with a reason.
type Blocked struct {
	_         struct{} `cbor:",toarray"`
	Component string
	Counter   uint64
	Digest    manifest.Digest
}

// quarantine blocks a release, and the settings that its rollout has carried. If the list is full, the
// oldest entry is dropped. From IntermittentLevel on, obsolete entries are dropped first.
func (s *State) quarantine(component string, r manifest.Ref) {
	if component != fleetconfig.Component {
		s.blockCarried(r.Digest)
	}
	s.Kept = slices.DeleteFunc(s.Kept, func(k Kept) bool { return k.Digest == r.Digest })
	if s.quarantined(r.Digest) {
		return
	}
	if s.Level >= longBlockList {
		s.Blocked = append(s.Blocked, Blocked{Component: component, Counter: r.Counter, Digest: r.Digest})
		if len(s.Blocked) > maxBlocked && s.Level >= dropsObsoleteBlocksFirst {
			if i := slices.IndexFunc(s.Blocked, s.isObsolete); i >= 0 {
				s.Blocked = slices.Delete(slices.Clone(s.Blocked), i, i+1)
			}
		}
		s.Blocked = slices.Clone(s.Blocked[max(0, len(s.Blocked)-maxBlocked):])
		return
	}
	s.Quarantine = append(s.Quarantine, r.Digest)
	if n := len(s.Quarantine); n > order.MaxQuarantine {
		s.Quarantine = slices.Clone(s.Quarantine[n-order.MaxQuarantine:])
	}
}

// isObsolete reports whether robots leave b's release anyway, and no rollback can return to it.
func (s *State) isObsolete(b Blocked) bool {
	c := s.component(b.Component)
	return c != nil && b.Counter < c.Active.Counter && b.Digest != c.Previous.Digest &&
		!slices.ContainsFunc(s.fallbacks(c.Name), func(r manifest.Ref) bool { return r.Digest == b.Digest })
}

// Kept is a release that some robots run although it is newer than the active release.
type Kept struct {
	_         struct{} `cbor:",toarray"`
	Component string
	Counter   uint64
	Digest    manifest.Digest
	// Meant is true if the release came from a completed partial rollout (Choice.Only).
	Meant bool
}

// keep records in State.Kept that some robots continue to run r's release although it did not
// become the active release. This happens if rollout r targeted only some robots, was replaced, or
// expired.
func (s *State) keep(r *Rollout) {
	if s.Level < feature.KeptReleases || r.Batch == 0 || s.quarantined(r.Plan.Release.Digest) {
		return
	}
	meant := r.Status == order.Running && len(r.Plan.Choice.Only) > 0 && (s.Level < partialMustComplete || r.Stage == order.Done)
	s.Kept = append(s.Kept, Kept{Component: r.Plan.Component, Counter: r.Plan.Release.Counter, Digest: r.Plan.Release.Digest, Meant: meant})
	if settings := r.Plan.Settings; !settings.IsZero() {
		s.Kept = append(s.Kept, Kept{Component: fleetconfig.Component, Counter: settings.Counter, Digest: settings.Digest})
	}
	s.Kept = slices.Clone(s.Kept[max(0, len(s.Kept)-maxBlocked):])
}

// dropKept removes the entries of State.Kept for component c that are not newer than its active
// release. Robots on such a release switch to the active release automatically.
//
// From RecoveryLevel on, entries stay while they are newer than the previous release. An offline
// robot may still run such a release, and would keep it after a rollback.
func (s *State) dropKept(c *order.Component) {
	limit := c.Active.Counter
	if s.Level >= keepsAbovePrevious {
		limit = min(limit, c.Previous.Counter)
	}
	s.Kept = slices.DeleteFunc(s.Kept, func(k Kept) bool { return k.Component == c.Name && k.Counter <= limit })
}

// aboveActive reports whether robots that run k keep it. Below RecoveryLevel, every entry of
// State.Kept counts as newer than the active release.
func (s *State) aboveActive(k Kept) bool {
	c := s.component(k.Component)
	return s.Level < keepsAbovePrevious || c == nil || k.Counter > c.Active.Counter
}

// blockKept blocks a component's releases that are listed in State.Kept, so that their robots
// return to the active release. If the argument all is false, it does not block the releases of
// completed rollouts that targeted only some robots.
func (s *State) blockKept(component string, all bool) {
	for _, k := range slices.Clone(s.Kept) {
		if k.Component == component && (all || !k.Meant) && s.aboveActive(k) {
			s.quarantine(component, manifest.Ref{Counter: k.Counter, Digest: k.Digest})
		}
	}
}

// unblock allows a blocked release to run again.
func (s *State) unblock(d manifest.Digest) {
	s.Quarantine = slices.DeleteFunc(s.Quarantine, func(q manifest.Digest) bool { return q == d })
	s.Blocked = slices.DeleteFunc(s.Blocked, func(b Blocked) bool { return b.Digest == d })
}

func (s *State) quarantined(d manifest.Digest) bool {
	return slices.Contains(s.Quarantine, d) || slices.ContainsFunc(s.Blocked, func(b Blocked) bool { return b.Digest == d })
}

// blockedDigests returns the digests of the blocked releases to list in an order. If not all of
// them fit, the most recently blocked are listed. Releases newer than the active release have
// priority, because robots switch away from older releases anyway. If even the newer releases do
// not all fit, the list starts with a zero digest. See OmitsBlocks.
func (s *State) blockedDigests() []manifest.Digest {
	if len(s.Blocked) == 0 {
		return s.Quarantine
	}
	var newer, out []manifest.Digest
	for _, b := range s.Blocked {
		if c := s.component(b.Component); c == nil || b.Counter > c.Active.Counter {
			newer = append(newer, b.Digest)
		}
	}
	if len(newer) > order.MaxQuarantine {
		return append([]manifest.Digest{{}}, newer[len(newer)-order.MaxQuarantine+1:]...)
	}
	room := order.MaxQuarantine - len(newer)
	for _, b := range s.Blocked {
		if !slices.Contains(newer, b.Digest) {
			out = append(out, b.Digest)
		}
	}
	out = append(slices.Clone(s.Quarantine), out...)
	return append(out[max(0, len(out)-room):], newer...)
}
