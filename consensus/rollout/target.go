package rollout

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// A May is the furthest step that a robot may take towards its target.
type May uint8

// The steps. A robot that may arm may fetch.
const (
	MayNothing May = 0
	MayFetch   May = 1
	MayArm     May = 2
)

// String is "nothing", "fetch" or "arm".
func (m May) String() string {
	return [...]string{"nothing", "fetch", "arm"}[min(m, MayArm)]
}

// A Cause is the reason for a robot's target.
type Cause uint8

// The causes.
const (
	Stay       Cause = 0 // it already runs the right release
	InRollout  Cause = 1 // it is in a batch of a rollout, or will be
	CatchingUp Cause = 2 // it missed a rollout that has ended
	GoingBack  Cause = 3 // its release is blocked, so it rolls back
)

// String is "stay", "rollout", "catch up" or "go back".
func (c Cause) String() string {
	return [...]string{"stay", "rollout", "catch up", "go back"}[min(c, GoingBack)]
}

// A Target is what one robot should do about one component.
type Target struct {
	Cause Cause
	// Release is the release that the robot should run. It is zero with Stay. With GoingBack, zero
	// means that there is no previous release and the program should stop.
	Release manifest.Ref
	May     May
	Reason  string // explanation for users
}

// TargetOf returns the target for one component of the robot with index me. The argument running is
// the release in the robot's committed slot, or zero. Each robot computes its own target from a
// verified order. A freeze is not part of orders and overrides the result.
//
// A robot always leaves a blocked release. It may switch to a rollout's release only while it is in
// the open batch and the rollout is running. A robot that missed a rollout catches up with the
// active release, except while the component is rolling back.
//
// At feature level ChoiceLevel and above, a robot keeps a release that is newer than the active
// release. A robot can have such a release while orders show another component's rollout, or if the
// release's rollout was replaced or targeted only some robots. This rule needs the release counter,
// so only TargetFor applies it.
func TargetOf(o *order.Order, me member.Index, component string, running manifest.Digest) Target {
	return TargetFor(o, me, component, manifest.Ref{Digest: running})
}

// TargetFor is like TargetOf, but takes the full reference of the running release.
func TargetFor(o *order.Order, me member.Index, component string, runs manifest.Ref) Target {
	running := runs.Digest
	c := o.Component(component)
	if c == nil && !running.IsZero() && o.Quarantined(running) { // a thief has shipped its first release
		return Target{Cause: GoingBack, May: MayArm, Reason: "the release was rolled back"}
	} else if c == nil {
		return Target{Reason: fmt.Sprintf("the swarm has no component %s", component)}
	}
	r := o.Rollout
	if r != nil && r.Component != component {
		r = nil
	}
	reverting := r != nil && r.Status == order.RollingOff
	if !running.IsZero() && (o.Quarantined(running) || (r != nil && running == r.Release.Digest && (reverting || r.Status == order.Reverted))) {
		if c.Active.Digest == running {
			return Target{Reason: "the active release is blocked; waiting for an operator"}
		}
		if c.Active.IsZero() && r != nil && running != r.Release.Digest {
			// There is no release to roll back to, but the rollout offers a new one.
			if t, decided := inRollout(r, me, r.From.Digest); decided {
				return t
			}
		}
		return Target{Cause: GoingBack, Release: c.Active, May: MayArm, Reason: "the release was rolled back"}
	}
	if r != nil {
		if t, decided := inRollout(r, me, running); decided {
			return t
		}
	}
	switch {
	case c.Active.IsZero():
		return Target{Reason: "no release is active"}
	case c.Active.Digest == running:
		return Target{Reason: "the active release is installed"}
	case o.Level >= feature.KeptReleases && runs.Counter > c.Active.Counter && !blocksAllNewer(o):
		if o.Level >= feature.ExtraTurns && r != nil && r.Opened.Has(int(me)) { // deferred, so it must be able to report that it is ready
			if t, decided := inRollout(r, me, r.From.Digest); decided {
				return t
			}
		}
		return Target{Reason: "the installed release is newer than the active release"}
	case o.Quarantined(c.Active.Digest):
		return Target{Reason: "the active release is blocked; waiting for an operator"}
	case reverting:
		return Target{Cause: CatchingUp, Release: c.Active, May: MayFetch, Reason: "waiting for the rollback to complete"}
	}
	return Target{Cause: CatchingUp, Release: c.Active, May: MayArm, Reason: "catching up with the active release"}
}

// Turn returns the target that the running rollout sets for the robot with index me, regardless of
// the release that the robot runs. It reports false unless the robot is in the open batch. Turn is
// for a robot that cannot roll back, because the rollback target has failed on that robot. Only
// another release can help such a robot.
func Turn(o *order.Order, me member.Index, component string) (Target, bool) {
	r := o.Rollout
	if r == nil || r.Component != component || r.Status != order.Running || !r.Open.Has(int(me)) {
		return Target{}, false
	}
	return inRollout(r, me, r.From.Digest)
}

// GoesOn reports whether a robot should continue to prepare or trial a release while orders show
// another component's rollout. The robot does not start a switch during that time.
func GoesOn(o *order.Order, component string, to manifest.Ref) bool {
	c := o.Component(component)
	return o.Level >= feature.ConcurrentRollouts && c != nil && o.Rollout != nil && o.Rollout.Component != component &&
		to.Counter > c.Active.Counter && !o.Quarantined(to.Digest) && !blocksAllNewer(o)
}

// OmitsBlocks reports whether o has no space for all blocked releases that are newer than the active ones.
func OmitsBlocks(o *order.Order) bool { return o.Quarantined(manifest.Digest{}) }

// blocksAllNewer reports whether robots must assume that every release above the active one is blocked. If
// they can get a copy of the state, they check their release with State.Keeps instead.
func blocksAllNewer(o *order.Order) bool { return o.Level < feature.CarriedState && OmitsBlocks(o) }

// inRollout returns the target that a rollout sets, and whether it sets one.
func inRollout(r *order.Rollout, me member.Index, running manifest.Digest) (Target, bool) {
	if running == r.Release.Digest {
		return Target{Reason: "the rollout's release is installed"}, r.Status != order.Finished
	}
	t := Target{Cause: InRollout, Release: r.Release}
	switch {
	case r.Status == order.Running && r.Open.Has(int(me)):
		t.May, t.Reason = MayArm, "its batch has started"
	case r.Status == order.Held && r.Open.Has(int(me)):
		t.May, t.Reason = MayFetch, human.WithCause("the rollout is held", r.Why(nil).String())
	case (r.Status == order.Running || r.Status == order.Held) && r.Fetch.Has(int(me)) && running == r.From.Digest:
		t.May, t.Reason = MayFetch, "its batch has not started yet"
	default:
		return Target{}, false
	}
	return t, true
}
