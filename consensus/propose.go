package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/consensus/order"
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
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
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

// HandOver transfers leadership to the most up-to-date voter. Call it before this robot updates,
// shuts down or stops being a voter. It does nothing on a follower. If the transfer fails, this
// voter remains the leader.
func (r *Replica) HandOver(ctx context.Context) error {
	e := r.engine.Load()
	if e == nil {
		return ErrStopped
	}
	if !r.IsLeader() {
		return nil
	}
	if err := r.transfer(ctx, e, func(order.Voter) bool { return true }); err != nil && !errors.Is(err, raft.ErrNotLeader) {
		return fmt.Errorf("transfer leadership: %w", err)
	}
	return nil
}

// HandOverTo is like HandOver, but the first of the given voters that is up to date becomes the
// leader. A transfer to a voter that has just restarted could block the log for a heartbeat. If all
// of them lag, it chooses the one that lags least.
func (r *Replica) HandOverTo(ctx context.Context, voters []order.Voter) error {
	e := r.engine.Load()
	if e == nil {
		return ErrStopped
	}
	if i := slices.IndexFunc(voters, func(v order.Voter) bool {
		return e.guard.acknowledged(raft.ServerID(v.Server)) >= r.Certified().Order.Index
	}); i >= 0 {
		voters = voters[i : i+1]
	}
	return r.leadershipError(r.transfer(ctx, e, func(v order.Voter) bool { return slices.Contains(voters, v) }))
}

// transfer moves leadership to the most up-to-date certified voter for which the given filter
// returns true. The choice is not left to Raft, which could select a server that has joined Raft
// but is not a certified voter yet. The other voters would reject such a leader.
func (r *Replica) transfer(ctx context.Context, e *engine, may func(order.Voter) bool) error {
	var to order.Voter
	for _, v := range r.Certified().Order.Electorate.Voters {
		if v.Key != r.self.Key && may(v) && (to.Server == "" || e.guard.acknowledged(raft.ServerID(v.Server)) > e.guard.acknowledged(raft.ServerID(to.Server))) {
			to = v
		}
	}
	if to.Server == "" {
		return errors.New("there is no other voter")
	}
	return e.await(ctx, e.raft.LeadershipTransferToServer(raft.ServerID(to.Server), address(to)))
}
