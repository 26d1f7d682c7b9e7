package assign

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/update"
)

// A Request is a person's request to roll back one component of one robot.
type Request struct {
	// Version names the robot's previous release or the active release. Empty means the previous release.
	Version string
	// Local is true for a person at the robot, who may override the update lock and the security floor.
	Local  bool
	Reason string
}

// A Manual is a Request that the robot has accepted. It is a fact until its trial has ended. After a trial that
// has passed, the release that the robot has left is in Component.Failed.
type Manual struct {
	Request
	To manifest.Ref
	// Variant describes the slot that holds To, so that the robot needs no document and no network. It is nil
	// if the robot has yet to download To.
	Variant *manifest.Variant
}

// A Refusal is the error for a Request that a rule forbids.
type Refusal struct {
	Rule   Rule
	To     manifest.Ref // zero with NoRollbackTarget
	Reason string
}

func (r *Refusal) Error() string { return r.Reason }

// Accept returns the manual rollback for a request, or a *Refusal. During an update, the previous release is the
// committed one. A person at the robot may also hasten a rollback of the swarm that waits for the update lock.
func (s *Swarm) Accept(c *Component, q Request) (*Manual, error) {
	var active manifest.Ref
	if s.Order != nil && s.Order.Component(c.Name) != nil {
		active = s.Order.Component(c.Name).Active
	}
	waitsToRollBack := c.Phase < member.Trial && c.Release == c.Before && c.Before.Counter < c.Committed.Counter
	updating := c.Phase >= member.Fetching && c.Phase <= member.Trial && !(q.Local && waitsToRollBack)
	m := &Manual{Request: q, To: c.Before}
	if updating {
		m.To = c.Committed
	}
	refuse := func(format string, args ...any) (*Manual, error) {
		return nil, &Refusal{Rule: NoRollbackTarget, Reason: fmt.Sprintf(format, args...)}
	}
	switch {
	case updating && q.Local: // a failed update would return to the committed release too, even if that is blocked
		return m, nil
	case q.Version == "" && updating && c.Phase != member.Trial: // it would only cancel that update
		return refuse("its slot now holds the update to %s", c.Release.Version)
	case q.Version == "" && m.To.IsZero():
		return refuse("the robot has no other healthy release than %s", c.CommittedName)
	case q.Version == "", q.Version == m.To.Version:
	case updating:
		return refuse("it is updating to %s, and can only return to %s", c.Release.Version, c.CommittedName)
	case q.Version == c.Committed.Version:
		return nil, &Refusal{Rule: Stays, To: c.Committed, Reason: "it already runs " + q.Version}
	case q.Version != active.Version:
		return refuse("%s is neither the robot's previous release nor the active release", q.Version)
	case active.Counter > c.Committed.Counter:
		return refuse("%s is newer than %s; starling node retry installs it again", q.Version, c.CommittedName)
	default:
		m.To = active
	}
	if refusal := s.manualRefusal(c.Name, m); refusal != nil {
		return nil, refusal
	}
	return m, nil
}

// manualRefusal returns why the swarm forbids the target of a manual rollback, or nil.
func (s *Swarm) manualRefusal(component string, m *Manual) *Refusal {
	refuse := func(rule Rule, state string) *Refusal {
		return &Refusal{Rule: rule, To: m.To, Reason: m.To.Version + " is " + state}
	}
	switch {
	case s.Order == nil:
	case s.Catalog.Withdrawn(m.To.Digest):
		return refuse(Withdrawn, "withdrawn")
	case s.Order.Quarantined(m.To.Digest):
		return refuse(Blocked, "blocked")
	case !m.Local && s.Order.Component(component) != nil && m.To.Counter < s.Order.Component(component).Floor:
		return refuse(BelowFloor, "below the security floor")
	}
	return nil
}

// manual returns the assignment that carries out a component's manual rollback.
func (f *Facts) manual(c *Component) Assignment {
	m := c.Manual
	w := update.Wanted{Release: m.To, Variant: m.Variant, MayArm: true, Kind: update.Revert, ByHand: true, IgnoreGate: m.Local, Reason: m.Reason}
	if f.Order != nil { // only a later rollout installs the release again that the robot leaves
		w.Rollout = f.Order.Rollouts
	}
	if w.Variant == nil {
		rel := f.Releases[m.To.Digest]
		if rel == nil {
			return missing(Document{Release: m.To})
		}
		w.Variant = rel.For(f.Labels)
	}
	return Assignment{Rule: ManualRollback, Event: w}
}
