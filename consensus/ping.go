package consensus

import (
	"context"
)

// Ping checks that Raft's main goroutine is responsive, in any Raft state. It returns ctx's error
// if ctx ends first, and nil if the replica is not running.
func (r *Replica) Ping(ctx context.Context) error {
	e := r.engine.Load()
	if e == nil {
		return nil
	}
	_ = e.await(ctx, e.raft.VerifyLeader()) // "not the leader" also proves responsiveness
	return ctx.Err()
}
