package invariant

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

// underHalt is the value of switching.stopped for a halted robot.
const underHalt = "updates are frozen on the robot"

// A switching describes one switch of a robot to a release, with the robot's knowledge at that
// moment.
type switching struct {
	robot     string
	me        member.Index
	component string
	from      manifest.Ref
	to        manifest.Ref
	// order is the robot's newest order, or nil.
	order *order.Order
	// stopped is why the robot has suspended updates (a halt or an alarm), or empty.
	stopped string
	// noVoter is why no other voter can have permitted the switch, or empty.
	noVoter string
	// selected is true if a completed partial rollout has selected the robot for the release, or if
	// a rollout that has reached the robot carries it.
	selected bool
	// follows is true if the settings follow a joint switch, which needs no batch.
	follows bool
	// proofErr is the result of verifying the certificate of order.
	proofErr error
}

// rollout returns the order's rollout if it is for this switch, and otherwise nil.
func (s *switching) rollout() *order.Rollout {
	if s.order == nil || s.order.Rollout == nil || s.order.Rollout.Component != s.component || s.order.Rollout.Release.Digest != s.to.Digest {
		return nil
	}
	return s.order.Rollout
}

// forbidden describes why the robot's own order does not allow the switch, or returns "".
func (s *switching) forbidden() string {
	if s.order == nil {
		return "the robot has no swarm state"
	}
	if s.proofErr != nil {
		return "the robot's swarm state is not certified: " + s.proofErr.Error()
	}
	if s.stopped != "" && !s.isRollback() {
		return s.stopped
	}
	if s.noVoter != "" {
		return s.noVoter
	}
	// For a block that only the robot has, refusal-lasts decides whether a rollback may return to the release.
	if slices.Contains(s.order.Quarantine, s.to.Digest) || s.order.Quarantined(s.to.Digest) && !s.leavesBlocked() {
		return "the release is blocked in swarm state " + s.order.Pointer().String()
	}
	if s.follows {
		return ""
	}
	if r := s.rollout(); r != nil && !r.Status.Final() {
		if r.Status == order.Running && r.Open.Has(int(s.me)) {
			return ""
		}
		return fmt.Sprintf("rollout %d is %s in swarm state %s, and the robot is %sin the open batch", r.ID, r.Status, s.order.Pointer(), not(r.Open.Has(int(s.me))))
	}
	if c := s.order.Component(s.component); c == nil || c.Active.Digest != s.to.Digest && !s.selected {
		return fmt.Sprintf("the release is neither active nor rolling out in swarm state %s", s.order.Pointer())
	}
	return ""
}

// isRollback reports whether the switch takes a robot off a release that the swarm has rolled back,
// while updates are halted. A halt does not forbid such a switch.
func (s *switching) isRollback() bool {
	return s.stopped == underHalt && s.leavesBlocked()
}

// leavesBlocked reports whether the switch takes a robot off a release that was rolled back.
func (s *switching) leavesBlocked() bool {
	return s.order != nil && rollout.TargetOf(s.order, s.me, s.component, s.from.Digest).Cause == rollout.GoingBack
}

func not(is bool) string {
	if is {
		return ""
	}
	return "not "
}

// ignoredHalt describes the halt, alarm or stopped rollout that the robot knew of and ignored, or
// returns "".
func (s *switching) ignoredHalt() string {
	if s.stopped != "" && !s.isRollback() {
		return s.stopped
	}
	if r := s.rollout(); r != nil && r.Status != order.Running && r.Status != order.Finished && !s.follows {
		return fmt.Sprintf("rollout %d is %s in swarm state %s", r.ID, r.Status, s.order.Pointer())
	}
	return ""
}

// downgrade describes an unauthorized switch to a release with a lower counter, or returns "". A
// rollback that an operator has requested is not a violation, because the order authorizes it.
func (s *switching) downgrade() string {
	if s.from.IsZero() || s.to.Counter >= s.from.Counter || s.order == nil {
		return ""
	}
	c := s.order.Component(s.component)
	switch {
	case c == nil:
		return ""
	case s.to.Counter < c.Floor:
		return fmt.Sprintf("%s is below the minimum release counter %d", s.to, c.Floor)
	case c.Active.Digest == s.to.Digest || s.rollout() != nil || (s.follows || s.selected) && s.leavesBlocked():
		return ""
	}
	return fmt.Sprintf("%s is older than %s, and no rollback was requested", s.to, s.from)
}

// notInBatch describes a switch that no order has allowed, or returns "". It uses the orders of the
// whole swarm, not only those that the robot knows.
func (b *orders) notInBatch(s *switching) string {
	if b.active[s.to.Digest] || s.selected {
		return ""
	}
	for _, c := range b.rollouts {
		if c.last.Rollout.Release.Digest == s.to.Digest && c.opened.Has(int(s.me)) {
			return ""
		}
	}
	return fmt.Sprintf("the robot was never in an open batch of %s", s.to)
}
