package voter

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// An arbiter decides on a voter whether a robot may switch releases now.
type arbiter struct {
	*Config
	Voter     *Voter
	catchups  catchups
	voterLock voterLock
}

func newArbiter(vt *Voter) *arbiter {
	return &arbiter{
		Config: &vt.Config, Voter: vt,
		catchups: catchups{at: map[member.Index]time.Time{}}, voterLock: voterLock{granted: map[lockHolder]lockGrant{}},
	}
}

// handle is a voter's word on whether a robot may switch.
func (ab *arbiter) handle(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	a, e, err := order.OpenArmed(request, ab.Cluster.View().Swarm, peer)
	if err != nil {
		return nil, err
	}
	knows := a.Empty || ab.Voter.settle(ctx)
	v := ab.Cluster.View()
	m := v.Member(peer)
	if m == nil || m.Index != a.Robot || !v.IsVoter() {
		return nil, model.ErrStranger
	}
	ack := &order.Ack{Format: order.ArmFormat, Voter: v.Self, Armed: e.Digest(), Generation: v.Order.Generation}
	if knows { // else the robot takes this one to be behind, and asks again
		why := ab.mayArm(v, a)
		ack.OK, ack.Index, ack.Reason = why == "", v.Order.Index, text.Clip(why, member.MaxReason)
	}
	return ack.Seal(v.Swarm).Sign(ab.Cluster.PrivateKey).Encode(), nil
}

// mayArm is empty if the robot may switch, else why not.
func (ab *arbiter) mayArm(v *verified.View, a *order.Armed) string {
	at := order.Pointer{Generation: a.Generation, Index: a.Index}
	switch {
	case v.Halted && !planted.Is("ignore-halt") && !ab.letsLeave(v, a.Robot, a.Component):
		return "halted: " + v.HaltReason
	case v.Alarm != "":
		return "updates are suspended: conflicting certified orders"
	case at.Before(v.Pointer()):
		return "the order is not the newest"
	case v.Pointer().Before(at):
		return "this deciding robot has not seen the order yet"
	case a.Order != v.Order.Digest():
		return "the order is another one"
	case v.Order.Quarantined(a.Release):
		return "the release is blocked"
	}
	if r := v.Order.Rollout; r != nil && r.Release.Digest == a.Release && !r.Status.Final() {
		if r.Status != order.Running || (!r.Open.Has(int(a.Robot)) && !planted.Is("any-batch")) {
			return "the robot's batch is not open"
		}
		if why := ab.awaited(v, a.Robot); why != "" {
			return why
		}
		return ab.grantLock(v, a)
	}
	c := v.Order.Component(a.Component)
	if c == nil {
		return "the swarm has no such component"
	}
	if c.Active.Digest != a.Release && !ab.Cluster.Releases.Intermediate(v, c.Active, a.Release, ab.Documents.Want) {
		return "the release is not what the swarm runs, nor a known step towards it"
	}
	if a.Empty { // nothing runs yet that could be interrupted
		return ab.thrownOut(v, a)
	}
	if NeedsLock(v, a.Robot, a.Empty) {
		return ab.grantLock(v, a)
	}
	return ab.mayCatchUp(v, a)
}

// thrownOut says that robots have left the active release by themselves, more than half of all, and
// none runs it: it is not given to one that has nothing. A person must decide; status says so.
func (ab *arbiter) thrownOut(v *verified.View, a *order.Armed) string {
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
	return fmt.Sprintf("%d robots went back from this release, and none runs it: take it back, or ship a better one", failed)
}

// letsLeave is mayLeave as a voter sees it, by what the robot last said that it runs.
func (ab *arbiter) letsLeave(v *verified.View, robot member.Index, component string) bool {
	h, _, heard := ab.Health.Newest(robot, component)
	return heard && v.RolledBack(robot, component, h.Running)
}

const MaxArmBytes = 640

// awaited says whom a robot waits for that switches together with others.
func (ab *arbiter) awaited(v *verified.View, robot member.Index) string {
	r, replica := v.Order.Rollout, ab.Voter.Replica()
	if p := ab.Plans.Plan(v, r); replica == nil || p != nil && !p.Choice.Together.Has(int(robot)) || planted.Is("out-of-step") {
		return ""
	}
	s := replica.State()
	if s.OrderIndex < v.Order.Index {
		return "this deciding robot does not know yet who switches together"
	}
	switch others, gathers, open := s.Awaits(r.ID, robot); {
	case !open:
		return "the robot's batch is not open any more"
	case !gathers:
		return ""
	case others.Count() == 0:
		return "it switches together with others, in a moment"
	default:
		return fmt.Sprintf("it switches together with others: %s not ready yet", strings.Join(model.MemberNames(v, others), ", "))
	}
}
