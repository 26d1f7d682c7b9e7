package consensus

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/consensus/rollout"
)

// compact compacts the log. It snapshots only certified states, because a snapshot without a
// certificate could be forged by the leader. If the current state is not certified, the leader
// proposes a checkpoint and blocks other proposals for up to two heartbeats.
func (r *Replica) compact(ctx context.Context, e *engine) error {
	h := r.cfg.Heartbeat
	ticker := time.NewTicker(h)
	defer ticker.Stop()
	var tried time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.wakeCompact:
		case <-ticker.C:
		}
		switch {
		case r.State().Index < r.lastSnapshot.Load()+r.cfg.SnapshotEvery:
			continue
		case r.atCertified():
			r.snapshot(ctx, e)
		case r.IsLeader() && time.Since(tried) > 10*h:
			tried = time.Now()
			r.checkpoint(ctx, e)
		}
	}
}

// atCertified reports whether the current state is certified and can be snapshotted.
func (r *Replica) atCertified() bool {
	c := r.Certified().Certificate
	return c != nil && c.Statement.Index == r.State().Index
}

func (r *Replica) snapshot(ctx context.Context, e *engine) {
	index := r.State().Index
	err := e.await(ctx, e.raft.Snapshot())
	switch {
	case err == nil:
		metas, err := e.store.List()
		if err == nil && len(metas) > 0 {
			r.lastSnapshot.Store(metas[0].Index)
		}
		r.log.Info("raft log compacted", "index", r.lastSnapshot.Load())
	case errors.Is(err, raft.ErrNothingNewToSnapshot):
	case ctx.Err() == nil: // a new decision arrived, or a voter change is in progress
		r.log.Debug("cannot compact the raft log; retrying", "index", index, "err", err)
	}
}

// now returns the timestamp for a proposal: the local time or the time of the certified order,
// whichever is later. It ignores State.Time, which an earlier leader may have set wrongly.
func (r *Replica) now() int64 { return max(time.Now().Unix(), r.Certified().Order.Time) }

// checkpoint proposes a checkpoint entry, which gives the voters an order to certify at the current
// log index. Once that order is certified, checkpoint takes a snapshot. It blocks other proposals
// meanwhile, and gives up after two heartbeats.
func (r *Replica) checkpoint(ctx context.Context, e *engine) {
	quiet := make(chan struct{})
	r.mu.Lock()
	r.paused = quiet
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		r.paused = nil
		r.mu.Unlock()
		close(quiet)
	}()
	ctx, cancel := context.WithTimeout(ctx, 2*r.cfg.Heartbeat)
	defer cancel()
	d := &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindCheckpoint, Time: r.now()}
	if err := r.propose(ctx, e, d); err != nil {
		r.log.Debug("cannot create a checkpoint; retrying later", "err", err)
		return
	}
	for !r.atCertified() {
		select {
		case <-r.wakeCompact:
		case <-ctx.Done():
			return
		}
	}
	r.snapshot(ctx, e)
}
