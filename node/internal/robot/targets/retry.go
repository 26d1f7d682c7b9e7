package targets

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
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
		return nil, fmt.Errorf("%w: %q is not a valid component name", model.ErrRequest, name)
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
	case !c.IsOperator(peer):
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
	a := &retryResponse{Format: retryFormat}
	var names []string
	for _, r := range ho.Programs.Visible() {
		if names = append(names, r.Name()); name != "" && name != r.Name() {
			continue
		}
		c, release := ho.retryState(ctx, r)
		if reason != "" && c.State == model.RetryFailed {
			if err := r.Dispatch(ctx, update.Retry{Release: release, Reason: reason}); err != nil {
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
