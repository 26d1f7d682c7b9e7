package consensus

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
)

// yieldEvery is the minimum number of heartbeats between two leadership transfers that are caused
// by clock skew. It leaves time to elect a new leader and to commit one decision.
const yieldEvery = 10

// A voter does not sign an order whose time is too far ahead of its own clock. A leader whose clock
// is ahead of a quorum's could therefore stay leader without any of its proposals being certified.
// This can happen by accident, and no voter can tell whose clock is correct.
//
// A voter that rejects an order for its time sends an objection. If the objections rule out a
// quorum, the leader transfers leadership to an objecting voter, whose earlier timestamps all
// voters can sign. Objections are not signed: they arrive over the voter's authenticated
// connection, affect only leadership, and are ignored until there are enough to block a quorum.

// objection returns this voter's objection to the newest order. A voter objects if it has rejected
// the order because the order's time is in the future. The caller must hold mu.
func (r *Replica) objection() (SignedStatement, bool) {
	n := len(r.tally.candidates)
	if n == 0 || r.tally.candidates[n-1].order.Index != r.refusedForTime {
		return SignedStatement{}, false
	}
	g := &r.cfg.Genesis.Order
	return SignedStatement{
		Statement: order.Statement{Swarm: g.Swarm, Generation: g.Generation, Index: r.refusedForTime},
		Signature: envelope.Signature{Key: r.self.Key}, Certified: r.tally.newest(), Ahead: true,
	}, true
}

// recordObjection records that a voter rejected an order because the order's time is in the future.
func (r *Replica) recordObjection(from envelope.Key, s SignedStatement) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, seated := r.tally.voter(from); !seated || s.Signature.Key != from {
		return fmt.Errorf("%w: a clock objection signed by key %s was sent by key %s", ErrStranger, s.Signature.Key.Short(), from.Short())
	}
	r.objections[from] = s.Statement.Index
	return nil
}

// objectors returns the voters that rejected an uncertified order because its time is in the
// future. If they are too few to block a quorum, it returns nil.
func (r *Replica) objectors() []order.Voter {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []order.Voter
	voters := r.tally.ledger.Electorate().Voters
	for k := range r.objections {
		if r.tally.ledger.Electorate().Seat(k) < 0 {
			delete(r.objections, k)
		}
	}
	for _, v := range voters {
		if at := r.objections[v.Key]; at > r.tally.newest() && r.tally.ownStatement(at) != nil && v.Key != r.self.Key {
			out = append(out, v)
		}
	}
	if len(out) <= len(voters)-order.Quorum(len(voters)) {
		return nil
	}
	return out
}

// yieldLead transfers leadership if an order cannot be certified because too many voters consider
// its time to be in the future. The new leader is one of those voters.
func (r *Replica) yieldLead(ctx context.Context, e *engine) error {
	to := r.objectors()
	if len(to) == 0 || time.Since(r.yielded) < yieldEvery*r.cfg.Heartbeat {
		return nil
	}
	r.yielded = time.Now()
	r.log.Warn("this leader's clock is ahead of a quorum of voters; stepping down; check this machine's clock", "voters", len(to))
	return r.transfer(ctx, e, func(v order.Voter) bool { return slices.Contains(to, v) })
}
