package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/consensus/order"
)

// Raft rejects all proposals during a transfer of leadership. A transfer to a lagging server leaves a
// request in that server's queue, which holds one. A second transfer then blocks, and stays blocked for
// ever if the leader steps down (hashicorp/raft#696). A replica therefore transfers leadership only to a
// server that has caught up. A new entry can still come in between, so it also stops if Raft is stuck.

// errTransferStuck ends Run. Only a restart of Raft ends the transfer.
var errTransferStuck = errors.New("consensus: Raft is stuck in an interrupted transfer of leadership")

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
// of them lag, it chooses the first one that catches up.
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

// transfer moves leadership to an up-to-date certified voter for which the given filter returns true.
// The choice is not left to Raft, which could select a server that has joined Raft but is not a
// certified voter yet. The other voters would reject such a leader.
func (r *Replica) transfer(ctx context.Context, e *engine, may func(order.Voter) bool) error {
	to, err := r.awaitSuccessor(ctx, e, may)
	if err != nil {
		return err
	}
	e.transfers.begin()
	err = e.await(ctx, e.raft.LeadershipTransferToServer(raft.ServerID(to.Server), address(to)))
	e.transfers.end(!errors.Is(err, raft.ErrLeadershipTransferInProgress))
	return err
}

// awaitSuccessor waits up to a heartbeat until a voter that passes the filter has the whole log.
func (r *Replica) awaitSuccessor(ctx context.Context, e *engine, may func(order.Voter) bool) (order.Voter, error) {
	voters := slices.DeleteFunc(slices.Clone(r.Certified().Order.Electorate.Voters), func(v order.Voter) bool { return v.Key == r.self.Key || !may(v) })
	if len(voters) == 0 {
		return order.Voter{}, errors.New("there is no other voter")
	}
	acknowledged := func(v order.Voter) uint64 { return e.guard.acknowledged(raft.ServerID(v.Server)) }
	goal, deadline := e.raft.LastIndex(), time.Now().Add(r.cfg.Heartbeat)
	ticker := time.NewTicker(max(r.cfg.Heartbeat/100, 5*time.Millisecond))
	defer ticker.Stop()
	for r.IsLeader() {
		best := slices.MaxFunc(voters, func(a, b order.Voter) int { return cmp.Compare(acknowledged(a), acknowledged(b)) })
		if acknowledged(best) >= goal {
			return best, nil
		}
		if time.Now().After(deadline) {
			return order.Voter{}, fmt.Errorf("member %d has replicated only %d of %d log entries", best.Member, acknowledged(best), goal)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return order.Voter{}, ctx.Err()
		}
	}
	return order.Voter{}, raft.ErrNotLeader
}

// checkTransfer ends Run if no transfer of leadership explains why Raft has just rejected a request.
// After its caller has given up, a transfer can last for two election timeouts and one RPC, including
// the dial and the handshake.
func (r *Replica) checkTransfer() {
	h := r.cfg.Heartbeat
	if e := r.engine.Load(); e != nil && e.transfers.idleFor() > 2*h+3*rpcTimeout(h) {
		r.fail(errTransferStuck)
	}
}

// transfers tracks the transfers of leadership that a replica has requested.
type transfers struct {
	mu      sync.Mutex
	pending int
	ended   time.Time // of the last one that Raft accepted
}

func (t *transfers) begin() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pending++
}

func (t *transfers) end(accepted bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pending--; accepted {
		t.ended = time.Now()
	}
}

// idleFor returns for how long no transfer has been pending.
func (t *transfers) idleFor() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pending > 0 {
		return 0
	}
	return time.Since(t.ended)
}
