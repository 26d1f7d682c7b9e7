package assign

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

// Swarm holds the facts that every member has.
type Swarm struct {
	// Order includes the rollbacks that the voters have not recorded. It is nil before the bootstrap.
	Order      *order.Order
	Selections rollout.Selections
	Catalog    Catalog
	Halted     bool
	HaltReason string
	// Alarm is set if the node has seen conflicting orders. It then trusts none, not even a rollback.
	Alarm string
}

// A Catalog is an immutable list of the signed releases.
type Catalog interface {
	Withdrawn(manifest.Digest) bool
	ByVersion(component, version string) (manifest.Ref, bool)
	ByCounter(component string, counter uint64) (manifest.Ref, bool)
}

// A Standing describes one component of a robot, as far as its health report and labels show it.
type Standing struct {
	Robot member.Index
	Name  string
	// Runs is the committed release. It is zero if the software was installed before any release.
	Runs manifest.Ref
	// Attempt is the robot's current or last update.
	Attempt Attempt
	// Refuses lists releases that the robot may block although Swarm.Order does not. Only other nodes set
	// it, because a robot's own blocks are in its order.
	Refuses []manifest.Digest
	// Pin is nil unless a valid pin names Runs, or a release that the robot has left in a manual rollback.
	Pin *member.Pin
	// Manual is the manual rollback in progress, or nil. Only the robot itself sets it.
	Manual *Manual
	// Failed lists the releases that have failed on the robot or were rolled back there by hand, and have not
	// been retried since. Only the robot itself sets it.
	Failed []manifest.Digest
	// Outdated is true if the robot's build does not support the feature level of the order.
	Outdated bool
}

func (st Standing) hasFailed(release manifest.Digest) bool {
	return slices.Contains(st.Failed, release)
}

// An Attempt describes an update. Each field is zero, or the release of that update.
type Attempt struct {
	// Reverted is set if the update has failed, and the robot has rolled it back.
	Reverted manifest.Digest
	// Underway is set from the start of the download until the end of the trial.
	Underway manifest.Digest
	// Unavailable is set while no member has the missing pieces of the image.
	Unavailable manifest.Digest
}

// A Course is the result of the rules that need only the swarm's state. Target is the release that the
// order names, even if Rule or Frozen keeps the robot from it.
type Course struct {
	rollout.Target
	Rule   Rule // never Frozen
	Frozen bool
}

// Moves reports whether the robot heads for Target, at least once updates are not frozen.
func (c Course) Moves() bool {
	return c.Rule == ReplacesBlocked || c.Rule == Rollback || c.Rule == ManualRollback || c.Rule == InRollout || c.Rule == CatchUp
}

// Switches reports whether the robot may switch to Target now.
func (c Course) Switches() bool { return c.Moves() && c.May == rollout.MayArm && !c.Frozen }

// RollsBack reports whether the robot must now leave a release that the swarm has rolled back.
func (c Course) RollsBack() bool { return c.Rule == Rollback && !c.Frozen }

// Course returns the course of one component.
func (s *Swarm) Course(st Standing) (c Course) {
	if m := st.Manual; m != nil && s.manualRefusal(st.Name, m) == nil {
		return Course{Target: rollout.Target{Cause: rollout.GoingBack, Release: m.To, May: rollout.MayArm, Reason: m.Reason}, Rule: ManualRollback}
	}
	if s.Order == nil {
		return Course{Rule: NoOrder, Frozen: s.Halted || s.Alarm != ""}
	}
	c.Target = s.target(st)
	c.Frozen = s.Alarm != "" || s.Halted && c.Cause != rollout.GoingBack
	turn, open := rollout.Turn(s.Order, st.Robot, st.Name)
	replaces := open && !s.Halted && turn.Release != st.Runs && s.cannotRollBack(st, c.Target, turn.Release)
	if replaces {
		c.Target = turn
	}
	switch refusal, why := s.refusal(st, c.Target); {
	case st.Outdated && st.Name != manifest.AgentComponent: // the agent must still update, or it would never catch up
		c.Rule = OutdatedBuild
	case c.Cause == rollout.Stay:
		c.Rule = Stays
	case st.Pin != nil && c.Cause != rollout.GoingBack && c.Release.Version != st.Pin.Version:
		c.Rule, c.Reason = Pinned, st.Pin.String()
	case refusal != "":
		c.Rule, c.Reason = refusal, why
	case replaces:
		c.Rule = ReplacesBlocked
	case c.Cause == rollout.GoingBack:
		c.Rule = Rollback
	case c.Cause == rollout.InRollout:
		c.Rule = InRollout
	default:
		c.Rule = CatchUp
	}
	return c
}

// target returns the release that the swarm names for a component. A rollback skips a selected release that has
// failed on the robot, and returns to the active release if there is one.
func (s *Swarm) target(st Standing) rollout.Target {
	t := s.Selections.Target(s.Order, st.Robot, st.Name, st.Runs)
	if t.Cause == rollout.GoingBack && st.hasFailed(t.Release.Digest) {
		if active := rollout.TargetFor(s.Order, st.Robot, st.Name, st.Runs); !active.Release.IsZero() {
			return active
		}
	}
	return t
}

// refusal returns the rule that forbids a target, and its reason, or "". An order never names a release that
// it blocks, but a node adds its own blocks. They do not prevent the rollback from another blocked release.
func (s *Swarm) refusal(st Standing, t rollout.Target) (Rule, string) {
	switch {
	case s.Catalog.Withdrawn(t.Release.Digest):
		return Withdrawn, fmt.Sprintf("release %s was withdrawn", t.Release.Version)
	case t.Cause != rollout.GoingBack && (s.Order.Quarantined(t.Release.Digest) || slices.Contains(st.Refuses, t.Release.Digest)):
		return Blocked, fmt.Sprintf("release %s was rolled back by another operator", t.Release.Version)
	}
	return "", ""
}

// cannotRollBack reports whether the robot runs a blocked release, and may be unable to roll back to t.
// The download of the release offered has overwritten the rollback target, if it has started.
func (s *Swarm) cannotRollBack(st Standing, t rollout.Target, offered manifest.Ref) bool {
	if t.Cause != rollout.GoingBack {
		return t.Cause == rollout.Stay && !st.Runs.IsZero() && s.Order.Quarantined(st.Runs.Digest)
	}
	a := st.Attempt
	failed := !t.Release.IsZero() && (a.Reverted == t.Release.Digest || a.Unavailable == t.Release.Digest)
	// After a withdrawal of the running release, no member may have the target's image any more.
	return failed || a.Underway == offered.Digest || s.Catalog.Withdrawn(t.Release.Digest) || s.Catalog.Withdrawn(st.Runs.Digest)
}

// WouldInstall reports whether a robot would switch to a release if that were the active one.
func (s *Swarm) WouldInstall(st Standing, release manifest.Ref) bool {
	o := *s.Order
	o.Components, o.Rollout = []order.Component{{Name: st.Name, Active: release}}, nil
	return (&Swarm{Order: &o, Catalog: s.Catalog}).Course(st).Moves()
}
