package diagnostics

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
)

const (
	concurrentFormat   = 1
	maxConcurrentBytes = 16 << 10
)

// concurrentProtocol requests all open rollouts from a voter. An order contains only one.
var concurrentProtocol = rpc.Method[concurrentMessage, concurrentMessage]{
	Name: "/starling/rollouts/1", Format: concurrentFormat, MaxRequest: voter.MaxQuestionBytes, MaxResponse: maxConcurrentBytes,
}

// errVoterBehind means that a voter has not applied the newest order's decision yet.
var errVoterBehind = errors.New("the voter has not applied the newest swarm state yet")

// A concurrentMessage is both the request for the open rollouts and the response. In a request, At
// is the requester's newest order. In a response, it is the order of the voter's state.
type concurrentMessage struct {
	Format   uint            `cbor:"0,keyasint"`
	At       order.Pointer   `cbor:"1,keyasint"`
	Rollouts []order.Rollout `cbor:"2,keyasint"`
}

// TrackConcurrent keeps the status of concurrent rollouts current until ctx ends. It calls the
// function changed after each update. If the voters are too old to respond, the node keeps what it
// knows from earlier orders.
func (ro *Rollouts) TrackConcurrent(ctx context.Context, changed func()) error {
	var known order.Pointer // the order for which the rollouts were last requested
	failures := 0
	for {
		v := ro.Cluster.View()
		var again <-chan time.Time
		if v.Pointer() != known && ro.needsConcurrent(v, known == order.Pointer{}) {
			open, err := ro.openRollouts(ctx, v)
			if err == nil && ro.Plans.SetReported(v.Pointer(), open) {
				changed()
			}
			switch {
			case err != nil && (v.Order.Level >= feature.OrdersCoverConcurrent || !errors.Is(err, p2p.ErrRefused)):
				ro.Log.Debug("open rollouts not received", "err", err)
				again, failures = time.After(min(ro.Cluster.Timing.Retry<<min(failures, 10), ro.Cluster.Timing.Pull)), failures+1
			case err == nil && len(open) > 1 && v.Order.Level < feature.OrdersCoverConcurrent && (ro.Cluster.OperatorNode || v.IsVoter()):
				again = time.After(ro.Cluster.Timing.Report) // at this level they can change without a new order
			default:
				known, failures = v.Pointer(), 0
			}
		}
		if !v.Await(ctx, again) {
			return nil
		}
	}
}

// needsConcurrent reports whether this node should request the open rollouts for v's order. To
// spare the voters, a robot that has already done so once requests them only between batches, and
// only if it knows of a concurrent rollout or the order's rollout is held.
func (ro *Rollouts) needsConcurrent(v *verified.View, first bool) bool {
	o := v.Order
	if o == nil || o.Rollout == nil || o.Level < feature.ConcurrentRollouts || len(o.Components) < 2 {
		return false
	}
	return first || ro.Cluster.OperatorNode || v.IsVoter() ||
		o.Rollout.Status == order.Held || len(o.Rollout.Open) == 0 && len(ro.Plans.ConcurrentViews(v)) > 0
}

// openRollouts returns the open rollouts as of v's order or later, from this node's replica or from
// the first voter that responds.
func (ro *Rollouts) openRollouts(ctx context.Context, v *verified.View) ([]order.Rollout, error) {
	request := concurrentMessage{Format: concurrentFormat, At: v.Pointer()}
	m, err := concurrentProtocol.Call(ctx, ro.RPC, ro.Cluster.Key(), request)
	if err != nil {
		ctx, cancel := context.WithTimeout(ctx, ro.Cluster.Timing.Call)
		defer cancel()
		voters := v.Electorate.Voters
		first := int(v.Self) % len(voters) // spreads the load
		voters = slices.DeleteFunc(slices.Concat(voters[first:], voters[:first]), func(s order.Voter) bool { return s.Member == v.Self })
		m, err = rpc.Hedge(ctx, voters, ro.Cluster.Timing.HedgeDelay(), func(ctx context.Context, to order.Voter) (*concurrentMessage, error) {
			return concurrentProtocol.Call(ctx, ro.RPC, to.Key, request)
		})
	}
	if err != nil {
		return nil, err
	}
	return checkConcurrent(m, v.Order)
}

// checkConcurrent checks the rollouts of a response as if the order o contained them.
func checkConcurrent(m *concurrentMessage, o *order.Order) ([]order.Rollout, error) {
	if len(m.Rollouts) > order.MaxComponents {
		return nil, canonical.ErrMalformed
	}
	for i := range m.Rollouts {
		r, with := &m.Rollouts[i], *o
		with.Rollout = r
		if with.Check() != nil || !manifest.ValidVersion(r.Release.Version) || r.From != (manifest.Ref{}) && !manifest.ValidVersion(r.From.Version) {
			return nil, canonical.ErrMalformed
		}
		r.Reason = human.OneLine(r.Reason, order.MaxReasonBytes)
	}
	return m.Rollouts, nil
}

// handleConcurrent responds with the open rollouts in this voter's replicated state.
func (ro *Rollouts) handleConcurrent(_ context.Context, _ envelope.Key, m *concurrentMessage) (*concurrentMessage, error) {
	r := ro.Replica()
	if r == nil {
		return nil, nodeerr.ErrStarting
	}
	s := r.State()
	response := concurrentMessage{Format: concurrentFormat, At: order.Pointer{Generation: s.Generation, Index: s.OrderIndex}}
	if response.At.Before(m.At) {
		return nil, errVoterBehind
	}
	for _, open := range s.OpenRollouts() {
		response.Rollouts = append(response.Rollouts, *open)
	}
	return &response, nil
}
