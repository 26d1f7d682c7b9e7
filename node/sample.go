package node

import (
	"context"
	"fmt"
	"math"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// sampleProtocol brings a voter's rollout.Question to a robot, and its signed rollout.Sample back.
	sampleProtocol   = "/starling/sample/1"
	maxQuestionBytes = 128
	// pollWidth is how many robots are asked at a time: each may cost a handshake, on a shared radio.
	pollWidth = 8
)

type sampleRequest struct {
	Format   uint             `cbor:"0,keyasint"`
	Question rollout.Question `cbor:"1,keyasint"`
}

// answerSample says how this robot's metrics stand, of those that the operator's plan names.
func (n *Node) answerSample(ctx context.Context, _ envelope.Key, request []byte) ([]byte, error) {
	var q sampleRequest
	if err := canonical.DecodeFormat(request, maxQuestionBytes, "question", rollout.SampleFormat, &q); err != nil {
		return nil, err
	}
	v := n.keeper.View()
	p, err := n.plan(ctx, v, q.Question.Plan)
	if err != nil {
		return nil, err
	}
	m := rollout.Sample{Format: rollout.SampleFormat, Robot: v.Self, Question: q.Question, Measures: make([]rollout.Measure, len(p.Metrics))}
	if r, err := n.component(p.Component); err == nil { // else it is no measure of any release
		now := time.Now()
		since := n.series.Since(now, p.Component)
		m.Running, m.RanSeconds = r.Status().Running.Digest, uint32(min(max(0, now.Sub(since).Seconds()), math.MaxUint32))
		for i, w := range p.Metrics {
			m.Measures[i] = n.series.Measure(w.Name, now, since, time.Duration(q.Question.Seconds)*time.Second, m.Running == p.Release.Digest)
		}
	}
	return m.Seal(v.Swarm).Sign(n.priv).Encode(), nil
}

// poll brings the samples that comparisons wait for into the log, while this voter leads.
func (w *voter) poll(ctx context.Context, r *consensus.Replica, due <-chan struct{}) {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-due:
			if again != nil { // who has just not answered is not asked at each decision
				continue
			}
		case <-again:
		}
		again = nil
		for _, p := range r.State().Polls() {
			w.pollOnce(ctx, r, p)
		}
		if len(r.State().Polls()) > 0 {
			again = time.After(jitter(2 * w.n.time.retry))
		}
	}
}

// pollOnce asks each robot of a poll, and proposes the answers that hold.
func (w *voter) pollOnce(ctx context.Context, r *consensus.Replica, p rollout.Poll) {
	n, robots := w.n, p.Robots.All()
	answers := make([][]byte, len(robots))
	var g errgroup.Group
	g.SetLimit(pollWidth)
	for i, robot := range robots {
		g.Go(func() (err error) {
			if answers[i], err = n.askSample(ctx, member.Index(robot), p.Question); err != nil {
				n.log.Debug("metrics not sent", "member", robot, "err", err)
			}
			return nil
		})
	}
	_ = g.Wait() // its functions return nil
	d := &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindSample, Time: n.keeper.View().Now().Unix()}
	for i, sealed := range answers {
		if sealed == nil {
			continue
		}
		if err := r.State().CheckSample(member.Index(robots[i]), sealed); err != nil {
			n.log.Warn("metrics not taken", "member", robots[i], "err", err)
			continue
		}
		d.Observe = append(d.Observe, sealed)
	}
	if len(d.Observe) == 0 {
		return
	}
	if err := r.Propose(ctx, d); err != nil && ctx.Err() == nil {
		n.log.Debug("proposal came to nothing", "err", err)
	}
}

// askSample does not ask whom gossip holds gone: each would keep the others waiting.
func (n *Node) askSample(ctx context.Context, robot member.Index, q rollout.Question) ([]byte, error) {
	v, request := n.keeper.View(), canonical.Encode(sampleRequest{rollout.SampleFormat, q})
	if robot == v.Self {
		return n.answerSample(ctx, n.key(), request)
	}
	if m, ok := n.gossip.Lookup(robot); !ok || m.State > gossip.Suspect {
		return nil, fmt.Errorf("%s is not within reach", v.NameOf(robot))
	}
	return n.ask(ctx, v.KeyOf(robot), sampleProtocol, request, envelope.MaxBytes(envelope.Sample))
}
