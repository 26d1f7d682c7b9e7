package admin

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// A turnTaker makes this laptop the voter of a development swarm while the voting laptop is offline, but only
// if a decision is waiting. An idle laptop must not take the seat: it may be cut off from the lab, and its
// generation would later discard the decisions that were made there.
type turnTaker struct {
	ad *Service
	// rollout is the last rollout for which this node has taken the seat. Two laptops that cannot reach each
	// other would otherwise keep taking it back.
	rollout uint64
}

func (t *turnTaker) run(ctx context.Context) error {
	ad := t.ad
	for {
		v := ad.Cluster.View()
		var recheck <-chan time.Time
		if policy.LaptopsTakeTurns(v.Roster, v.Electorate) && !v.IsVoter() && ad.KeyIsValid(v) {
			t.takeIfNeeded(ctx, v)
			recheck = time.After(ad.Cluster.Timing.Retry)
		}
		if !v.Await(ctx, recheck) {
			return nil
		}
	}
}

func (t *turnTaker) takeIfNeeded(ctx context.Context, v *verified.View) {
	ad := t.ad
	if v.Order == nil || v.Alarm != "" || quorumOnline(v, ad.Cluster.Members()) && v.Member(v.Electorate.Voters[0].Key) != nil {
		return
	}
	joins := ad.publisher.joinsOnly.Load()
	inLab := len(ad.Cluster.Reachable(v)) > 0 || joins != nil && *joins == v.RosterRef.Digest // a robot that joins is no member yet
	stalled := t.stalledRollout(v)
	if !inLab || stalled == 0 && !ad.publisher.hasUnpublished(v) {
		return
	}
	if !ad.Syncer.CatchUp(ctx) && len(ad.Cluster.Reachable(v)) > 0 || ad.Cluster.View().Certified().Digest() != v.Certified().Digest() {
		return // the need may have come from outdated knowledge
	}
	if _, err := ad.SetVoters(ctx, model.VotersRequest{Names: []member.ID{v.ID}}); err != nil {
		if ctx.Err() == nil {
			ad.Log.Warn("cannot replace the offline voter yet; retrying", "err", err)
		}
		return
	}
	t.rollout = max(t.rollout, stalled)
}

// stalledRollout returns the ID of the rollout that this laptop should continue, or 0. Of several laptops
// that are online, only the first in the roster does so.
func (t *turnTaker) stalledRollout(v *verified.View) uint64 {
	r := v.Order.Rollout
	if r == nil || r.Status.Final() || r.Status == order.Held || r.ID == t.rollout {
		return 0
	}
	for _, key := range t.ad.Cluster.OnlineOperators(v) {
		if m := v.Member(key); m != nil && m.Index < v.Self && !cluster.IsJob(m) {
			return 0
		}
	}
	return r.ID
}

// awaitVotingLaptop waits, for a limited time, until the other laptop that votes either responds or counts as
// offline. Gossip needs several seconds to notice a closed laptop, and a plan made meanwhile could not start.
func awaitVotingLaptop(ctx context.Context, ad *Service) {
	c := ad.Cluster
	for end := time.Now().Add(2 * c.Timing.Call); c.OperatorNode && time.Now().Before(end); {
		v := c.View()
		if !policy.LaptopsTakeTurns(v.Roster, v.Electorate) || v.IsVoter() || !quorumOnline(v, c.Members()) {
			return
		}
		probe, cancel := context.WithTimeout(ctx, c.Timing.Dial)
		_, err := ad.Voter.Probe(probe, v.Electorate.Voters[0].Key)
		cancel()
		if err == nil || !async.Sleep(ctx, c.Timing.Retry/8) {
			return
		}
	}
}
