package targets

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/update"
)

// A retry takes two requests. The first, without a ticket, changes nothing and returns the robot's
// state and a ticket. The second presents the ticket; see rpc.Tickets.
const (
	retryFormat           = 1
	maxRetryRequestBytes  = 256
	maxRetryResponseBytes = member.MaxComponents * (maxRetryText + 1<<10)
	maxRetryText          = update.MaxDetail + 256 // bytes of a cause and the words before it

	retryOperatorsOnly = "only an operator's node may request a retry from another machine"
)

var retryProtocol = rpc.Method[retryRequest, retryResponse]{
	Name: "/starling/retry/1", Format: retryFormat, MaxRequest: maxRetryRequestBytes, MaxResponse: maxRetryResponseBytes,
	Check: func(a *retryResponse) error { a.sanitize(); return nil },
}

type retryRequest struct {
	Format    uint   `cbor:"0,keyasint"`
	Component string `cbor:"1,keyasint"` // empty selects all components
	Ticket    string `cbor:"2,keyasint"`
}

type retryResponse struct {
	Format     uint                   `cbor:"0,keyasint"`
	Refusal    string                 `cbor:"1,keyasint"`
	Ticket     string                 `cbor:"2,keyasint"`
	Components []model.RetryComponent `cbor:"3,keyasint"`
}

// A Retrier makes this robot, or on an operator's node any robot, try a failed release again.
type Retrier struct {
	Host *Host
	RPC  *rpc.Client

	tickets rpc.Tickets
}

// Protocols lists the protocols that the Retrier serves.
func (rt *Retrier) Protocols() []rpc.Protocol {
	return []rpc.Protocol{retryProtocol.Serve(rt.handle)}
}

// Status returns the state of a robot's component, or of all its components if name is empty.
func (rt *Retrier) Status(ctx context.Context, id member.ID, name string) (*model.RetryStatus, error) {
	return rt.request(ctx, id, name, false)
}

// Retry is like Status, but first starts a retry of each selected component that has failed.
func (rt *Retrier) Retry(ctx context.Context, id member.ID, name string) (*model.RetryStatus, error) {
	return rt.request(ctx, id, name, true)
}

func (rt *Retrier) request(ctx context.Context, id member.ID, name string, start bool) (*model.RetryStatus, error) {
	m, err := rt.RPC.MemberForOperator(id, retryOperatorsOnly)
	if err != nil {
		return nil, err
	}
	if name != "" && !manifest.ValidName(name) {
		return nil, fmt.Errorf("%w: %q is not a valid component name", nodeerr.ErrRequest, name)
	}
	var a *retryResponse
	switch self := m.Key == rt.Host.Cluster.Key(); {
	case self && start:
		a = rt.respond(ctx, name, "retry requested on the robot")
	case self:
		a = rt.respond(ctx, name, "")
	default:
		if a, err = rt.requestRemote(ctx, m, name, start); err != nil {
			return nil, err
		}
	}
	if a.Refusal != "" {
		return nil, rpc.Refused(id, a.Refusal)
	}
	return &model.RetryStatus{Schema: model.RetrySchema, Node: string(id), Components: a.Components}, nil
}

func (rt *Retrier) requestRemote(ctx context.Context, m *member.Member, name string, start bool) (*retryResponse, error) {
	a, err := retryProtocol.CallForUser(ctx, rt.RPC, m, retryRequest{Format: retryFormat, Component: name})
	if err != nil || !start || !slices.ContainsFunc(a.Components, func(c model.RetryComponent) bool { return c.State == model.RetryFailed }) {
		return a, err
	}
	if a, err = retryProtocol.CallForUser(ctx, rt.RPC, m, retryRequest{Format: retryFormat, Component: name, Ticket: a.Ticket}); err != nil {
		return nil, fmt.Errorf("%w; the robot may have received the request", err)
	}
	for _, c := range a.Components {
		if c.Accepted {
			rt.Host.History.Record(model.Event{
				Kind: "retry", Member: string(m.ID), Component: c.Component, Release: c.Release,
				Text: fmt.Sprintf("%s %s: retry requested on %s", c.Component, c.Release, m.ID),
			})
		}
	}
	return a, nil
}

func (a *retryResponse) sanitize() {
	a.Refusal = human.OneLine(a.Refusal, maxRetryText)
	for i := range a.Components {
		c := &a.Components[i]
		for _, text := range []*string{&c.Component, (*string)(&c.State), &c.Release, &c.Phase, &c.Reason, &c.Next} {
			*text = human.OneLine(*text, maxRetryText)
		}
	}
}

// handle responds to an operator's request.
func (rt *Retrier) handle(ctx context.Context, peer envelope.Key, q *retryRequest) (*retryResponse, error) {
	c := rt.Host.Cluster
	a := &retryResponse{Format: retryFormat}
	switch {
	case !c.IsPerson(peer):
		a.Refusal = retryOperatorsOnly
	case q.Ticket == "":
		a = rt.respond(ctx, q.Component, "")
		a.Ticket = rt.tickets.Issue(peer, c.Timing.Call)
	case rt.tickets.Redeem(peer, q.Ticket):
		a = rt.respond(ctx, q.Component, "retry requested by "+c.PeerName(peer))
	default:
		a.Refusal = rpc.LateOrTwice
	}
	return a, nil
}

// respond returns the state of this robot's selected components. If reason is not empty, it first
// retries those that have failed.
func (rt *Retrier) respond(ctx context.Context, name, reason string) *retryResponse {
	ho := rt.Host
	ctx, cancel := context.WithTimeout(ctx, ho.Cluster.Timing.Call*2/3) // shorter than the request, so that errors arrive
	defer cancel()
	checking, stop := context.WithTimeout(ctx, ho.Cluster.Timing.Call/3) // after that, the previous result counts
	defer stop()
	a := &retryResponse{Format: retryFormat}
	var names []string
	for _, r := range ho.Programs.Visible() {
		if names = append(names, r.Name()); name != "" && name != r.Name() {
			continue
		}
		if phase := r.Status().Phase; !r.Repairer().Running() && (phase == member.Committed || phase == member.Reverted) {
			r.CheckImage(checking)
		}
		c, release := ho.retryState(ctx, r)
		if reason != "" && c.State == model.RetryFailed {
			if c.Phase == model.RepairPhase {
				r.Repairer().Start()
			} else if err := r.Dispatch(ctx, update.Retry{Release: release, Reason: reason}); err != nil {
				return &retryResponse{Format: retryFormat, Refusal: fmt.Sprintf("component %s did not respond: %v", r.Name(), err)}
			}
			ho.RecordEvent(r.Name(), "retry", fmt.Sprintf("%s %s: %s", r.Name(), c.Release, reason))
			c, _ = ho.retryState(ctx, r)
			c.Accepted = true
		}
		a.Components = append(a.Components, c)
	}
	switch {
	case len(names) == 0:
		a.Refusal = "the robot runs no program, so there is nothing to retry"
	case len(a.Components) == 0:
		a.Refusal = fmt.Sprintf("the robot has no component %s (its components: %s)", name, strings.Join(names, ", "))
	}
	a.sanitize()
	return a
}

// retryState describes whether a component can be retried, or how its retry is going. In state
// RetryFailed it also returns the release to retry.
func (ho *Host) retryState(ctx context.Context, r *component.Runner) (model.RetryComponent, manifest.Digest) {
	v, s := ho.Cluster.View(), r.Status()
	q := retryQuery{v: v, s: &s, frozen: ho.Driver.Course(v, r.Name()).Frozen}
	if g := r.Lock(); !g.Open {
		q.lock = cmp.Or(g.Reason, "no reason given")
	}
	if open := ho.Plans.RolloutFor(s.Release.Digest); open != nil && !open.Status.Final() {
		q.rollout = open.ID
	}
	var err error
	if q.target, err = ho.Driver.Preview(ctx, v, r.Name()); err != nil {
		q.target.Reason = err.Error()
	} else if u, ok := q.target.Event.(update.Unwanted); ok {
		q.target.Reason = u.Reason
	}
	c := q.state()
	c.Phase = s.Phase.String()
	w, wanted := q.target.Event.(update.Wanted)
	if stays := !wanted || w.Release == s.Committed; stays && r.Name() != fleetconfig.Component { // settings are downloaded again without a request
		c = withRepair(c, r, v.ID)
	}
	c.Component = r.Name()
	return c, w.Release.Digest
}

// A retryQuery holds the facts that determine the retry state of one component.
type retryQuery struct {
	v       *verified.View
	s       *component.Snapshot
	target  assign.Assignment // what the order implies, regardless of a freeze
	frozen  bool              // a freeze prevents the switch
	lock    string            // why the update lock is closed; empty if it is open
	rollout uint64            // the open rollout of the release that the robot reports on, or 0
}

func refuse(release manifest.Ref, next, format string, args ...any) model.RetryComponent {
	return model.RetryComponent{State: model.RetryRefused, Release: release.Version, Reason: fmt.Sprintf(format, args...), Next: next}
}

func (q *retryQuery) state() model.RetryComponent {
	s := q.s
	w, wanted := q.target.Event.(update.Wanted)
	if q.v.Order == nil {
		return refuse(manifest.Ref{}, "starling status", "the swarm has not been bootstrapped")
	}
	if s.Release != s.Committed && s.HasFailed(s.Release.Digest) && (!wanted || w.Kind == update.Rollout) {
		if c, ok := q.failedOffTarget(); ok {
			return c
		}
	}
	switch {
	case !wanted:
		return q.withoutTarget()
	case w.Kind == update.Rollout:
		return refuse(w.Release, "starling rollout watch", "the robot is taking part in rollout %d", w.Rollout)
	case w.Variant == nil:
		return refuse(w.Release, "starling rollout explain "+string(q.v.ID), "%s", cmp.Or(cause.DescribeRobot(w.WaitCause()), "the release has no variant for this robot"))
	case s.Phase == member.Trial && s.Stopped == "":
		return model.RetryComponent{State: model.RetryUpdating, Release: w.Release.Version}
	case q.frozen:
		return refuse(w.Release, "when it is safe, run: starling freeze --clear", "%s%s%s", assign.FrozenPrefix, q.v.HaltReason, q.v.Alarm)
	}
	c := model.RetryComponent{State: model.RetryUpdating, Release: w.Release.Version}
	if updating := s.Phase >= member.Fetching && s.Phase <= member.Trial; !updating && s.HasFailed(w.Release.Digest) {
		c.State, c.Reason = model.RetryFailed, cause.DescribeRobot(s.Cause)
		c.Next = fmt.Sprintf("find the cause with: starling logs %[1]s; after repairing the robot: starling node retry %[1]s", q.v.ID)
	} else if c.Reason = q.waitReason(&w); c.Reason != "" {
		c.State, c.Next = model.RetryWaiting, "the robot continues automatically; to check, run: starling rollout explain "+string(q.v.ID)
	}
	return c
}

// failedOffTarget explains why a failed release cannot be retried, if it is not the robot's target.
func (q *retryQuery) failedOffTarget() (c model.RetryComponent, ok bool) {
	failed, o := q.s.Release, q.v.Order
	switch {
	case o.Quarantined(failed.Digest):
		next := "ship a corrected release: starling ship PATH --version V"
		if q.s.Component == fleetconfig.Component {
			next = wording.FixHint(q.s.Component)
		}
		return refuse(failed, next, "the release was rolled back and is blocked"), true
	case q.rollout != 0:
		return refuse(failed, "retry once the rollout has completed; to see why it is waiting, run: starling rollout explain",
			"rollout %d is still in progress, and this failure counts toward its failure limit", q.rollout), true
	case q.target.Rule == assign.Stays && failed.Counter > q.s.Committed.Counter:
		return refuse(failed, fmt.Sprintf("starling rollout start %s/%s --only %s", q.s.Component, failed.Version, q.v.ID),
			"only the robot's target release can be retried, and that is %s", q.s.Committed.Version), true
	}
	return c, false
}

// withoutTarget describes a component that the order does not move to another release.
func (q *retryQuery) withoutTarget() model.RetryComponent {
	s, v := q.s, q.v
	var active manifest.Ref
	if c := v.Order.Component(s.Component); c != nil {
		active = c.Active
	}
	if active.IsZero() && s.Released().IsZero() {
		return refuse(active, "starling release ls", "the component has no active release")
	}
	if q.target.Rule == assign.Stays && !s.Released().IsZero() && !v.Order.Quarantined(s.Committed.Digest) {
		c := model.RetryComponent{State: model.RetryCurrent, Release: s.Committed.Version, Next: "starling node show " + string(v.ID)}
		if s.Program.Failing() && s.Component != fleetconfig.Component {
			c.Reason, c.Next = fmt.Sprintf("its program is %s: %s", s.Program, s.ProgramCause), "starling logs "+string(v.ID)
		}
		return c
	}
	if q.target.Rule == assign.Pinned {
		return refuse(active, fmt.Sprintf("starling pin %s --component %s --clear", v.ID, s.Component), "the robot is %s", q.target.Reason)
	}
	return refuse(active, "starling rollout explain "+string(v.ID), "the robot keeps %s: %s", s.Committed.Version, cmp.Or(q.target.Reason, "it is rolling back"))
}

// waitReason returns why the update to w cannot proceed without a change from outside, or "".
func (q *retryQuery) waitReason(w *update.Wanted) string {
	switch s := q.s; {
	case s.Stopped != "":
		return "the program is not running: " + cause.DescribeRobot(s.StopCause)
	case q.lock != "":
		return "the update lock is locked: " + q.lock
	case s.Cause.Code.BlockedByWindow():
		return cause.DescribeRobot(s.Cause)
	case w.Waits != "":
		return cause.DescribeRobot(w.WaitCause())
	case !w.MayArm:
		return "a rollback is in progress"
	case s.Result == member.Deferred && s.Cause.Code != cause.AwaitsOtherRobots:
		return cause.DescribeRobot(s.Cause)
	}
	return ""
}
