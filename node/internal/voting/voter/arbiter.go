package voter

import (
	"context"
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// MaxArmBytes limits the size of a request or response of ArmProtocol.
const MaxArmBytes = 640

// An arbiter runs on a voter and decides whether a robot may switch releases now.
type arbiter struct {
	*Config
	Voter     *Voter
	catchups  catchups
	voterLock voterLock
	offline   func() member.Set // returns the robots that are offline
}

func newArbiter(vt *Voter) *arbiter {
	return &arbiter{
		Config: &vt.Config, Voter: vt,
		catchups:  catchups{places: map[member.Index]place{}, changed: make(chan struct{}, 1)},
		voterLock: voterLock{granted: map[lockHolder]lockGrant{}},
		offline:   func() member.Set { return (&presence{Config: &vt.Config, since: vt.Cluster.Started}).offline(nil) },
	}
}

// handleArm responds to a robot's request to switch releases with a signed acknowledgement.
func (ab *arbiter) handleArm(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	return ab.acknowledge(ctx, peer, request, false)
}

// handleQueue is like handleArm, but queues the robot if it only lacks a place; see QueueProtocol.
func (ab *arbiter) handleQueue(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	return ab.acknowledge(ctx, peer, request, true)
}

func (ab *arbiter) acknowledge(ctx context.Context, peer envelope.Key, request []byte, queue bool) ([]byte, error) {
	a, e, err := order.OpenArmed(request, ab.Cluster.View().Swarm, peer)
	if err != nil {
		return nil, err
	}
	upToDate := a.Empty || ab.Voter.awaitUpToDate(ctx)
	ab.awaitLogged(ctx, a)
	v := ab.Cluster.View()
	m := v.Member(peer)
	if m == nil || m.Index != a.Robot || !v.IsVoter() {
		return nil, nodeerr.ErrStranger
	}
	ack := &order.Ack{Format: order.ArmFormat, Voter: v.Self, Armed: e.Digest(), Generation: v.Order.Generation}
	var response []byte
	if queue {
		response = []byte{0}
	}
	if upToDate && !ab.isUnlogged(v, a) { // otherwise Index stays 0, so the robot treats this voter as behind and retries
		why, needs := ab.armRefusal(v, a)
		var code byte
		switch needs {
		case needsPlace:
			why, code = ab.grantCatchUp(v, a, queue), Queued
		case needsLock:
			why, code = ab.grantLock(v, a), LockHeld
		}
		if why != "" && queue {
			response[0] = code
		}
		ack.OK, ack.Index, ack.Reason = why == "", v.Order.Index, human.Clip(why, member.MaxReason)
	}
	return append(response, ack.Seal(v.Swarm).Sign(ab.Cluster.PrivateKey).Encode()...), nil
}

// A grant is the last condition for a switch that is otherwise permitted.
type grant uint8

const (
	noGrant    grant = iota
	needsPlace       // see grantCatchUp
	needsLock        // see grantLock
)

// armRefusal returns the reason why the robot may not switch, or else the grant that it still needs.
func (ab *arbiter) armRefusal(v *verified.View, a *order.Armed) (why string, needs grant) {
	at := order.Pointer{Generation: a.Generation, Index: a.Index}
	switch {
	case v.Halted && !ab.rollsBack(v, a.Robot, a.Component):
		return "frozen: " + v.HaltReason, noGrant
	case v.Alarm != "":
		return "updates are suspended: conflicting swarm states", noGrant
	case at.Before(v.Pointer()):
		return "the robot's swarm state is outdated", noGrant
	case v.Pointer().Before(at):
		return "the voter's swarm state is outdated", noGrant
	case a.Order != v.Certified().Digest():
		return "the swarm states differ", noGrant
	case v.Order.Quarantined(a.Release) || v.Withdrawn(a.Release):
		return "the release is blocked", noGrant
	}
	if r := v.Order.Rollout; r != nil && r.Release.Digest == a.Release && !r.Status.Final() {
		if r.Status != order.Running || !r.Open.Has(int(a.Robot)) {
			return "the robot's batch is not in progress", noGrant
		}
		if why := ab.groupRefusal(v, a.Robot); why != "" {
			return why, noGrant
		}
		return "", needsLock
	}
	c := v.Order.Component(a.Component)
	if c == nil {
		return "the swarm has no such component", noGrant
	}
	leadsTo := func(goal manifest.Ref) bool {
		return goal.Digest == a.Release || ab.Cluster.Releases.Intermediate(v, goal, a.Release, ab.Documents.Want)
	}
	if selected, ok := ab.Selections().For(v.Order, a.Robot, a.Component); !(ok && leadsTo(selected)) && !leadsTo(c.Active) {
		return "the release is neither active nor on a known upgrade path", noGrant
	}
	if a.Empty { // nothing is running yet, so the switch interrupts nothing
		return ab.majorityRollbackRefusal(v, a), noGrant
	}
	if NeedsLock(v, a.Robot, a.Empty) {
		return "", needsLock
	}
	return "", needsPlace
}

// majorityRollbackRefusal decides whether a robot that runs no release yet may install the active
// release. If more than half of all robots have rolled back from that release and no robot runs it,
// the result is the reason for a refusal. An operator must then decide how to continue, and
// "starling status" shows the reason. Otherwise the result is "".
func (ab *arbiter) majorityRollbackRefusal(v *verified.View, a *order.Armed) string {
	failed := 0
	for _, r := range ab.Health.All() {
		switch {
		case r.Component != a.Component || r.Robot == a.Robot:
		case r.Running == a.Release:
			return ""
		case r.Release == a.Release && r.Result == member.Failed:
			failed++
		}
	}
	if all := len(v.Roster.Robots()); 2*failed <= all {
		return ""
	}
	return fmt.Sprintf("the release failed on %d robots and runs on none: roll it back or ship a fix", failed)
}

// rollsBack reports whether the robot's last reported release was rolled back. The robot
// may leave such a release even while updates are frozen.
func (ab *arbiter) rollsBack(v *verified.View, robot member.Index, component string) bool {
	h, _, heard := ab.Health.Newest(robot, component)
	if !heard {
		return false
	}
	swarm := plans.SwarmOf(v, nil)
	return !swarm.Course(assign.Standing{Robot: robot, Name: component, Runs: manifest.Ref{Digest: h.Running}}).Frozen
}

// groupRefusal returns the reason why a robot must wait for the robots that switch together with
// it, or "" if it need not wait.
func (ab *arbiter) groupRefusal(v *verified.View, robot member.Index) string {
	r, replica := v.Order.Rollout, ab.Voter.Replica()
	if p := ab.Plans.Plan(v, r); replica == nil || p != nil && !p.Choice.Together.Has(int(robot)) {
		return ""
	}
	s := replica.State()
	if s.OrderIndex < v.Order.Index {
		return "the voter does not know the robot's group yet"
	}
	switch others, gathers, open := s.Awaits(r.ID, robot); {
	case !open:
		return "the robot's batch has ended"
	case !gathers:
		return ""
	case others.Count() == 0:
		return "the robot's group is about to update"
	default:
		return fmt.Sprintf("waiting for the rest of the group: %s", strings.Join(v.MemberNames(others), ", "))
	}
}
