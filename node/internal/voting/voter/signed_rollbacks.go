package voter

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// RecordSignedRollbacks proposes the rollbacks that were signed without a quorum, until ctx ends.
func (vt *Voter) RecordSignedRollbacks(ctx context.Context) error {
	proposer := &Proposer{Cluster: vt.Cluster, RPC: vt.RPC, Voter: vt}
	var at order.Pointer
	decided := map[manifest.Digest]bool{} // the documents that were applied or refused since the order at
	for ctx.Err() == nil {
		v := vt.Cluster.View()
		if v.Order == nil || len(v.SignedRollbacks.Pending) == 0 {
			v.Await(ctx, nil)
			continue
		}
		if at != v.Pointer() {
			at = v.Pointer()
			clear(decided)
		}
		for _, w := range v.SignedRollbacks.Pending {
			id := manifest.Sum(w.Sealed)
			if decided[id] || !vt.shouldRecord(v) {
				continue
			}
			err := proposer.ProposeOnce(ctx, v, recording(v.Order.Level, w))
			decided[id] = err == nil || errors.Is(err, nodeerr.ErrProposal)
			if err != nil {
				vt.Log.Debug("rollback not recorded", "release", w.Releases[0].Version, "err", err)
			}
			if !decided[id] {
				break // a later intent would make this one's counter stale
			}
		}
		async.Sleep(ctx, vt.Cluster.Timing.Retry/2)
	}
	return nil
}

// shouldRecord reports whether this node proposes the pending rollbacks. That is the leader's task.
// A leader of an older build does not receive them, so every holder then proposes them.
func (vt *Voter) shouldRecord(v *verified.View) bool {
	if vt.IsLeader() {
		return true
	}
	members := vt.Cluster.Members()
	leader, known := vt.Leader(v, members)
	return known && members[leader].Meta.Level < feature.SignedRollbacks
}

// recording returns the decision that records w at the swarm's feature level.
func recording(level uint, w verified.SignedRollback) *rollout.Decision {
	if level < feature.SignedRollbacks {
		return &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindIntent, Intent: w.Intent}
	}
	return &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindWithdraw, Withdrawal: w.Sealed}
}

// addActiveRelease gives a decision that records a rollback the leader's copy of the active release.
// Without that document, Apply would block the release but not move to a fallback.
func (vt *Voter) addActiveRelease(ctx context.Context, s *rollout.State, d *rollout.Decision) error {
	w, err := rollout.OpenWithdrawal(d.Withdrawal, s.Swarm, s.Roles.Plan)
	if err != nil {
		return err
	}
	if c := s.Order().Component(w.Component); c != nil && w.Lists(c.Active.Digest) && w.To != c.Previous {
		d.Active, err = vt.Documents.Get(ctx, join.ReleaseDocument, c.Active.Digest)
	}
	return err
}
