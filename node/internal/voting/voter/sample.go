package voter

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/async"
)

const (
	// SampleProtocol sends a voter's rollout.Question to a robot, which responds with a signed
	// rollout.Sample.
	SampleProtocol   = "/starling/sample/1"
	MaxQuestionBytes = 128
	// maxConcurrentPolls limits the concurrent sample requests. Each may need a handshake on a
	// shared radio.
	maxConcurrentPolls = 8
)

type SampleRequest struct {
	Format   uint             `cbor:"0,keyasint"`
	Question rollout.Question `cbor:"1,keyasint"`
}

// poll runs on the leader. It collects the samples that metric comparisons need, and appends them
// to the log.
func (vt *Voter) poll(ctx context.Context, r *consensus.Replica, due <-chan struct{}) {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-due:
			if again != nil { // do not retry unresponsive robots on every decision
				continue
			}
		case <-again:
		}
		again = nil
		for _, p := range r.State().Polls() {
			vt.pollOnce(ctx, r, p)
		}
		if len(r.State().Polls()) > 0 {
			again = time.After(async.Jitter(2 * vt.Cluster.Timing.Retry))
		}
	}
}

// pollOnce requests a sample from each robot of p, and proposes the valid samples.
func (vt *Voter) pollOnce(ctx context.Context, r *consensus.Replica, p rollout.Poll) {
	robots := p.Robots.All()
	samples := make([][]byte, len(robots))
	var g errgroup.Group
	g.SetLimit(maxConcurrentPolls)
	for i, robot := range robots {
		g.Go(func() (err error) {
			if samples[i], err = vt.requestSample(ctx, member.Index(robot), p.Question); err != nil {
				vt.Log.Debug("a robot did not send its metrics", "member", robot, "err", err)
			}
			return nil
		})
	}
	_ = g.Wait() // always nil
	d := &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindSample, Time: vt.Cluster.View().Now().Unix()}
	for i, sealed := range samples {
		if sealed == nil {
			continue
		}
		if err := r.State().CheckSample(member.Index(robots[i]), sealed); err != nil {
			vt.Log.Warn("rejected a robot's metrics", "member", robots[i], "err", err)
			continue
		}
		d.Observe = append(d.Observe, sealed)
	}
	if len(d.Observe) == 0 {
		return
	}
	if err := r.Propose(ctx, d); err != nil && ctx.Err() == nil {
		vt.Log.Debug("proposal failed", "err", err)
	}
}

// requestSample requests a robot's sample. It fails at once if gossip reports the robot as offline,
// because waiting for the timeout would delay the other requests.
func (vt *Voter) requestSample(ctx context.Context, robot member.Index, q rollout.Question) ([]byte, error) {
	v, request := vt.Cluster.View(), canonical.Encode(SampleRequest{rollout.SampleFormat, q})
	if robot == v.Self {
		return vt.RPC.Dispatch(ctx, vt.Cluster.Key(), SampleProtocol, request)
	}
	if m, ok := vt.Cluster.Gossip.Lookup(robot); !ok || m.State > gossip.Suspect {
		return nil, fmt.Errorf("%s is unreachable", v.NameOf(robot))
	}
	return vt.RPC.Call(ctx, v.KeyOf(robot), SampleProtocol, request, envelope.MaxBytes(envelope.Sample))
}
