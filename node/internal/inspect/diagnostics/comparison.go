package diagnostics

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
)

const (
	comparisonFormat   = 1
	maxComparisonBytes = 16 << 10
	// comparisonTimeout limits the request, because a user is waiting for it.
	comparisonTimeout = 5 * time.Second
)

// comparisonProtocol requests the newest metric comparison of a rollout from a voter. An order
// carries only one sentence of it.
var comparisonProtocol = rpc.Method[comparisonMessage, comparisonMessage]{
	Name: "/starling/comparison/1", Format: comparisonFormat, MaxRequest: voter.MaxQuestionBytes, MaxResponse: maxComparisonBytes,
}

// A comparisonMessage is both the request for a rollout's metric comparison and the response. The
// response sets Comparison if the voter has one.
type comparisonMessage struct {
	Format     uint                `cbor:"0,keyasint"`
	Rollout    uint64              `cbor:"1,keyasint"`
	Comparison *rollout.Comparison `cbor:"2,keyasint"`
}

// handleComparison responds with a rollout's metric comparison, taken from this voter's replicated
// state.
func (ro *Rollouts) handleComparison(_ context.Context, _ envelope.Key, m *comparisonMessage) (*comparisonMessage, error) {
	r := ro.Replica()
	if r == nil {
		return nil, model.ErrStarting
	}
	m.Comparison = r.State().ComparisonOf(m.Rollout)
	return m, nil
}

// ExplainMetrics describes the newest metric comparison of the last rollout: its result and its
// statistical significance. It returns nil if the plan monitors no metrics. It requests the
// comparison from a voter, and returns a note if no voter responds.
func (ro *Rollouts) ExplainMetrics(ctx context.Context) []string {
	v := ro.Cluster.ReadyView()
	if v == nil || v.Order == nil || v.Order.Rollout == nil || v.Order.Level < rollout.MetricsLevel {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, comparisonTimeout)
	defer cancel()
	r := v.Order.Rollout
	p := ro.Plans.Plan(v, r)
	if p == nil || len(p.Metrics) == 0 {
		return nil
	}
	c, err := ro.requestComparison(ctx, v, r.ID)
	switch {
	case err != nil:
		ro.Log.Debug("cannot fetch the metric comparison", "err", err)
		return []string{"the result of the metric comparison is unavailable: no voter responded"}
	case c == nil && r.Status.Final():
		return nil
	case c == nil:
		return []string{"metrics are compared at the end of each soak time"}
	}
	out := c.Explain(p)
	for i := range out {
		out[i] = model.WithMemberNames(v, out[i])
	}
	return out
}

func (ro *Rollouts) requestComparison(ctx context.Context, v *verified.View, id uint64) (*rollout.Comparison, error) {
	if r := ro.Replica(); r != nil {
		return r.State().ComparisonOf(id), nil
	}
	m, err := rpc.Hedge(ctx, v.Electorate.Voters, comparisonTimeout/10, func(ctx context.Context, to order.Voter) (*comparisonMessage, error) {
		return comparisonProtocol.Call(ctx, ro.RPC, to.Key, comparisonMessage{Format: comparisonFormat, Rollout: id})
	})
	if err != nil {
		return nil, err
	}
	return m.Comparison, nil
}
