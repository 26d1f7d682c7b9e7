package consensus

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// preparedFor is the number of heartbeat intervals for which a server added by PrepareVoter stays
// in the Raft configuration while waiting for the decision that makes it a voter.
const preparedFor = 60

// A voter is replaced in these steps, so that Raft never depends on an absent server and a
// certificate is always possible:
//
//	PrepareVoter   the new server catches up as a non-voter, then becomes a Raft voter
//	Endorse        a quorum of the voters signs the change; see rollout.SetVoters
//	set-voters     the decision is certified by quorums of the old and the new voters
//	reconfigure    the old server is removed from Raft
//
// Apply requires the endorsements, so a compromised leader cannot apply a change that the other
// voters would never certify. If it proposes a properly endorsed change too early, reconfigure
// completes the change under the next leader.

// PrepareVoter adds v to Raft, waits until it has caught up, and promotes it to a Raft voter. Call
// it before collecting endorsements for v, while v's replica is running. It may be repeated.
//
// It returns ErrNotLeader on a follower. If ctx ends first, v remains a non-voter and is removed
// later.
func (r *Replica) PrepareVoter(ctx context.Context, v order.Voter) error {
	e := r.engine.Load()
	if e == nil {
		return ErrStopped
	}
	if !r.IsLeader() {
		return r.notLeader()
	}
	id, addr := raft.ServerID(v.Server), address(v)
	if _, _, err := parseAddress(addr); err != nil {
		return err
	}
	c, err := r.raftServers(ctx, e)
	if err != nil {
		return err
	}
	r.holdServer(v.Server)
	if suffrage(c, v) == raft.Voter {
		return nil
	}
	if len(c.Servers) > len(r.State().Electorate.Voters)+1 {
		return fmt.Errorf("%w: another voter change is in progress", ErrRefused)
	}
	if err := r.leadershipError(e.await(ctx, e.raft.AddNonvoter(id, addr, 0, r.cfg.Heartbeat))); err != nil {
		return fmt.Errorf("add member %d as a non-voter: %w", v.Member, err)
	}
	if err := r.caughtUp(ctx, e, v); err != nil {
		return err
	}
	if err := r.leadershipError(e.await(ctx, e.raft.AddVoter(id, addr, 0, r.cfg.Heartbeat))); err != nil {
		return fmt.Errorf("promote member %d to voter: %w", v.Member, err)
	}
	r.holdServer(v.Server)
	return nil
}

// Prepared reports whether v is a voter in this replica's Raft configuration. Voters endorse adding
// v only after that.
func (r *Replica) Prepared(v order.Voter) bool {
	e := r.engine.Load()
	return e != nil && suffrage(e.raft.GetConfiguration().Configuration(), v) == raft.Voter
}

// Unseated returns the Raft servers that are not certified voters: those that are being added, and
// removed voters that Raft still counts. Their Member fields are zero.
func (r *Replica) Unseated() (out []order.Voter) {
	e := r.engine.Load()
	if e == nil {
		return nil
	}
	voters := r.Certified().Order.Electorate.Voters
	for _, s := range e.raft.GetConfiguration().Configuration().Servers {
		key, server, err := parseAddress(s.Address)
		if err == nil && !slices.ContainsFunc(voters, func(v order.Voter) bool { return address(v) == s.Address }) {
			out = append(out, order.Voter{Key: key, Server: server})
		}
	}
	return out
}

// RemoveUnseated removes the servers that Unseated lists from Raft at once, even if PrepareVoter has
// added them recently. It keeps the server of except, which may be nil. Call it on the leader before
// a change, so that Raft's majority never depends on a server that has shut down.
func (r *Replica) RemoveUnseated(ctx context.Context, except *order.Voter) error {
	e := r.engine.Load()
	if e == nil {
		return ErrStopped
	}
	r.mu.Lock()
	maps.DeleteFunc(r.prepared, func(server string, _ time.Time) bool { return except == nil || server != except.Server })
	r.mu.Unlock()
	for range r.Unseated() {
		if err := r.reconfigureOnce(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

// holdServer prevents reconfigure from removing a server during the next preparedFor heartbeat
// intervals.
func (r *Replica) holdServer(server string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.prepared[server] = time.Now().Add(preparedFor * r.cfg.Heartbeat)
}

// caughtUp waits until v has acknowledged the log's current last index.
func (r *Replica) caughtUp(ctx context.Context, e *engine, v order.Voter) error {
	goal := e.raft.LastIndex()
	ticker := time.NewTicker(max(r.cfg.Heartbeat/100, 5*time.Millisecond))
	defer ticker.Stop()
	for e.guard.acknowledged(raft.ServerID(v.Server)) < goal {
		r.holdServer(v.Server)
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return fmt.Errorf("member %d has replicated only %d of %d log entries: %w", v.Member, e.guard.acknowledged(raft.ServerID(v.Server)), goal, ctx.Err())
		}
		if !r.IsLeader() {
			return r.notLeader()
		}
	}
	return nil
}

func (r *Replica) raftServers(ctx context.Context, e *engine) (raft.Configuration, error) {
	f := e.raft.GetConfiguration()
	if err := e.await(ctx, f); err != nil {
		return raft.Configuration{}, fmt.Errorf("read the Raft configuration: %w", err)
	}
	return f.Configuration(), nil
}

// suffrage returns v's suffrage in c. It returns the obsolete raft.Staging if v is absent.
func suffrage(c raft.Configuration, v order.Voter) raft.ServerSuffrage {
	for _, s := range c.Servers {
		if s.ID == raft.ServerID(v.Server) && s.Address == address(v) {
			return s.Suffrage
		}
	}
	return raft.Staging
}

// mayChange rejects a voter change that could not be certified or that Raft is not ready for. It
// constrains only honest leaders; Apply enforces the rules that all replicas depend on.
func (r *Replica) mayChange(ctx context.Context, e *engine, d *rollout.SetVoters) error {
	r.mu.Lock()
	certified, length := r.tally.ledger.Electorate().Version, len(r.tally.ledger.Chain())
	r.mu.Unlock()
	switch {
	case r.State().Electorate.Version != certified:
		return fmt.Errorf("%w: the last voter change is not signed by a quorum yet", ErrRefused)
	case length >= ChainLimit(r.State().Level):
		return fmt.Errorf("%w: the voters have changed %d times, which is the limit; to reset the count, run: starling bootstrap --renew", ErrRefused, length)
	case d.Add == nil:
		return nil
	}
	c, err := r.raftServers(ctx, e)
	if err != nil {
		return err
	}
	if suffrage(c, *d.Add) != raft.Voter {
		return fmt.Errorf("%w: member %d is not prepared; call PrepareVoter first", ErrRefused, d.Add.Member)
	}
	r.holdServer(d.Add.Server)
	return nil
}

// reconfigure keeps Raft's configuration in line with the certified electorate while this voter is
// the leader.
func (r *Replica) reconfigure(ctx context.Context, e *engine) error {
	for range r.beats(ctx, r.wakeReconfigure) {
		if !r.IsLeader() {
			continue
		}
		if err := r.yieldLead(ctx, e); err != nil && ctx.Err() == nil {
			r.log.Debug("cannot transfer leadership; retrying", "err", err)
		}
		if err := r.reconfigureOnce(ctx, e); err != nil && ctx.Err() == nil {
			r.log.Debug("cannot change the raft configuration; retrying", "err", err)
		}
	}
	return nil
}

func (r *Replica) reconfigureOnce(ctx context.Context, e *engine) error {
	want, applied := r.Certified().Order.Electorate, r.State().Electorate
	c, err := r.raftServers(ctx, e)
	if err != nil {
		return err
	}
	// A new voter must apply the change before it can sign it. It also needs its Raft vote before
	// the certificate exists, because the removed voter is disconnected at that point.
	for _, v := range applied.Voters {
		if suffrage(c, v) != raft.Voter {
			r.log.Info("voter added to raft", "member", v.Member, "server", v.Server)
			return r.leadershipError(e.await(ctx, e.raft.AddVoter(raft.ServerID(v.Server), address(v), 0, r.cfg.Heartbeat)))
		}
	}
	if applied.Version != want.Version {
		return nil // a change is pending; old and new voters are both needed
	}
	for _, s := range c.Servers {
		_, server, err := parseAddress(s.Address)
		isVoter := slices.ContainsFunc(want.Voters, func(v order.Voter) bool { return v.Server == server && address(v) == s.Address })
		if err != nil || isVoter || r.isHeld(server) {
			continue
		}
		if server == r.cfg.Server {
			return r.HandOver(ctx) // the next leader removes this one
		}
		r.log.Info("voter removed from raft", "server", server)
		defer e.guard.CloseStreams() // Raft would pool its streams to the server, with their buffers, for ever
		return r.leadershipError(e.await(ctx, e.raft.RemoveServer(s.ID, 0, r.cfg.Heartbeat)))
	}
	return nil
}

// isHeld reports whether server is being prepared.
func (r *Replica) isHeld(server string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	until, ok := r.prepared[server]
	if ok && time.Now().After(until) {
		delete(r.prepared, server)
		return false
	}
	return ok
}
