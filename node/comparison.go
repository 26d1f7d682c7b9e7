package node

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/verified"
)

const (
	// comparisonProtocol asks a voter for the newest comparison of a rollout: orders have room for one
	// sentence of it.
	comparisonProtocol = "/starling/comparison/1"
	comparisonFormat   = 1
	maxComparisonBytes = 16 << 10
	// comparisonTime is how long a person waits for it.
	comparisonTime = 5 * time.Second
)

// comparisonMessage is the question, and with Comparison, if there is one, the answer.
type comparisonMessage struct {
	Format     uint                `cbor:"0,keyasint"`
	Rollout    uint64              `cbor:"1,keyasint"`
	Comparison *rollout.Comparison `cbor:"2,keyasint"`
}

// answerComparison answers by this voter's state.
func (n *Node) answerComparison(_ context.Context, _ envelope.Key, request []byte) ([]byte, error) {
	var m comparisonMessage
	if err := canonical.DecodeFormat(request, maxQuestionBytes, "question", comparisonFormat, &m); err != nil {
		return nil, err
	}
	r := n.voter.replica.Load()
	if r == nil {
		return nil, errNotReady
	}
	m.Comparison = r.State().ComparisonOf(m.Rollout)
	return canonical.Encode(m), nil
}

// ExplainMetrics says in sentences what the newest comparison of the last rollout has found, and how
// much that shows; nothing if its plan watches no metrics. It asks a deciding robot, and says so if
// none answers.
func (n *Node) ExplainMetrics(ctx context.Context) []string {
	v := n.view()
	if v == nil || v.Order == nil || v.Order.Rollout == nil || v.Order.Level < rollout.MetricsLevel {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, comparisonTime)
	defer cancel()
	r := v.Order.Rollout
	p := n.planOf(v, r)
	if p == nil || len(p.Metrics) == 0 {
		return nil
	}
	c, err := n.askComparison(ctx, v, r.ID)
	switch {
	case err != nil:
		n.log.Debug("comparison not known", "err", err)
		return []string{"what its metrics have shown is not known here: no deciding robot answers"}
	case c == nil && r.Status.Final():
		return nil
	case c == nil:
		return []string{"its metrics are compared when a watch time is over"}
	}
	out := c.Explain(p)
	for i := range out {
		out[i] = named(v, out[i])
	}
	return out
}

func (n *Node) askComparison(ctx context.Context, v *verified.View, id uint64) (*rollout.Comparison, error) {
	if r := n.voter.replica.Load(); r != nil {
		return r.State().ComparisonOf(id), nil
	}
	var voters []envelope.Key
	for _, s := range v.Electorate.Voters {
		voters = append(voters, s.Key)
	}
	request := canonical.Encode(comparisonMessage{Format: comparisonFormat, Rollout: id})
	data, err := hedged(ctx, voters, comparisonTime/askShare, func(ctx context.Context, to envelope.Key) ([]byte, error) {
		return n.ask(ctx, to, comparisonProtocol, request, maxComparisonBytes)
	})
	if err != nil {
		return nil, err
	}
	var m comparisonMessage
	if err := canonical.DecodeFormat(data, maxComparisonBytes, "comparison", comparisonFormat, &m); err != nil {
		return nil, err
	}
	return m.Comparison, nil
}
