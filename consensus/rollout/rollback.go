package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// rollback rolls an unfinished rollout back to the previously active release. Ended rollouts are
// handled by rollbackActive. The release is blocked if any robot may have installed it.
func (s *State) rollback(in *Intent) error {
	r := s.Rollout
	why := legacy.CommandReason(cause.RolloutRolledBack, in.Reason)
	c := s.componentListing(in.To)
	switch {
	case r != nil && c != nil && c.Name != r.Plan.Component && s.Level >= ChoiceLevel: // targets an ended concurrent rollout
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
	s.blockKept(r.Plan.Component, false)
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
	switch {
	case to.IsZero():
		return fmt.Errorf("%w: %s has no previous release; specify a fallback release", ErrForbidden, c.Active)
	case to != c.Previous && !slices.Contains(s.fallbacks(c.Name), to):
		return fmt.Errorf("%w: %s does not list %s as a fallback release", ErrForbidden, c.Active, to)
	case to.Counter < c.Floor:
		return fmt.Errorf("%w: %s is below the security floor (the lowest allowed release counter is %d)", ErrForbidden, to, c.Floor)
	case s.quarantined(to.Digest):
		return fmt.Errorf("%w: the rollback target %s is blocked", ErrForbidden, to)
	}
	was := c.Active
	s.quarantine(c.Name, was)
	c.Active, c.Previous = to, manifest.Ref{}
	s.setFallbacks(c.Name, nil)
	s.blockAbandoned(c.Name)
	switch {
	case r == nil:
	case last:
		r.Status = order.Reverted
		if s.setReason(why); s.Level < IntermittentLevel {
			r.Reason = legacy.FormatRolloutReason(why) // released builds keep control characters here
		}
	case !r.ended(): // keep its own reason
	default:
		s.setReason(withDetail(because(cause.RolloutOtherRolledBack, nil, c.Name, was.Version), in.Reason))
	}
	return nil
}

// blockAbandoned blocks the replaced and expired releases that robots would keep after a rollback.
// It does nothing below RecoveryLevel.
func (s *State) blockAbandoned(component string) {
	if s.Level >= RecoveryLevel {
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
