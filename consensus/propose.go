package consensus

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/consensus/rollout"
)

// Propose appends a decision to the log and waits until it is applied locally. The caller sets
// d.Time and must not modify d during the call. If ctx ends first, the decision may still be
// applied.
//
// It returns ErrNotLeader on a follower, ErrRefused for a rejected decision, ErrUnsure if the
// outcome is unknown, and ErrStopped if Run is not running.
func (r *Replica) Propose(ctx context.Context, d *rollout.Decision) error {
	e := r.engine.Load()
	if e == nil {
		return ErrStopped
	}
	if !r.IsLeader() {
		return r.notLeader()
	}
	if d.SetVoters != nil {
		if err := r.mayChange(ctx, e, d.SetVoters); err != nil {
			return err
		}
	}
	r.mu.Lock()
	quiet := r.paused
	r.mu.Unlock()
	if quiet != nil {
		select {
		case <-quiet:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return r.propose(ctx, e, d)
}

func (r *Replica) propose(ctx context.Context, e *engine, d *rollout.Decision) error {
	data := d.Encode()
	if len(data) > rollout.MaxDecisionBytes {
		return fmt.Errorf("%w: the proposal has %d bytes, the limit is %d", ErrRefused, len(data), rollout.MaxDecisionBytes)
	}
	f := e.raft.Apply(data, r.cfg.Heartbeat)
	if err := r.leadershipError(e.await(ctx, f)); err != nil {
		return fmt.Errorf("propose %s: %w", d.Kind, err)
	}
	if reason, ok := f.Response().(error); ok {
		return fmt.Errorf("%w: %w", ErrRefused, reason)
	}
	return nil
}

// leadershipError translates Raft's leadership errors into this package's errors.
func (r *Replica) leadershipError(err error) error {
	switch {
	case errors.Is(err, raft.ErrLeadershipTransferInProgress):
		r.checkTransfer()
		return r.notLeader()
	case errors.Is(err, raft.ErrNotLeader):
		return r.notLeader()
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrAbortedByRestore), errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("%w: %v", ErrUnsure, err)
	}
	return err
}

func (r *Replica) notLeader() error {
	v, ok := r.Leader()
	if !ok || v.Key == r.self.Key {
		return ErrNotLeader{}
	}
	return ErrNotLeader{Leader: v}
}
