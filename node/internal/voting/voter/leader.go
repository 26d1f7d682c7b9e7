package voter

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// lead runs the rollout controller whenever this node is the leader.
func (vt *Voter) lead(ctx context.Context, r *consensus.Replica) error {
	for {
		if r.IsLeader() {
			vt.Log.Info("elected leader", "term", r.Term())
			vt.History.Record(model.Event{Kind: "leader", Member: string(vt.Cluster.ID()), Text: fmt.Sprintf("became the leader (term %d)", r.Term())})
			vt.History.NotifyChange()
			async.Signal(vt.wakeLeader)
			if err := vt.runController(ctx, r); err != nil {
				return err
			}
			vt.History.NotifyChange()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.Changed():
		}
	}
}

// runController runs a Controller until leadership is lost.
func (vt *Voter) runController(ctx context.Context, r *consensus.Replica) error {
	var polling sync.WaitGroup
	defer polling.Wait()
	pollCtx, stop := context.WithCancel(ctx)
	defer stop()
	polls := make(chan struct{}, 1) // signals that a comparison needs samples; signals are coalesced
	polling.Go(func() { vt.poll(pollCtx, r, polls) })
	needsWitnesses, witnessed := make(chan struct{}, 1), make(chan []rollout.Witness)
	polling.Go(func() { witnesses{vt}.collect(pollCtx, r, needsWitnesses, witnessed) })
	c := rollout.NewController()
	var seen *rollout.State
	results := make(chan error, 8) // its capacity limits the proposals in flight
	inFlight := 0
	do := func(e rollout.Event) {
		for _, d := range c.Step(vt.Cluster.View().Now(), e) {
			if inFlight == cap(results) {
				return // the controller retries
			}
			inFlight++
			go func() { results <- r.Propose(ctx, &d) }()
		}
	}
	online := presence{Config: &vt.Config, since: time.Now()}
	if e, ok := online.scan(r.State()); ok {
		do(e)
	}
	do(rollout.StateChanged{State: r.State()})
	for _, rep := range vt.Health.AllWithFailures() {
		do(rollout.Reported{Health: &rep.Health, Sealed: rep.Sealed})
	}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for r.IsLeader() {
		s := r.State()
		if e, ok := online.scan(s); ok { // first, so that a new rollout starts with online robots
			do(e)
		}
		if s != seen {
			seen = s
			do(rollout.StateChanged{State: s})
			if len(s.Polls()) > 0 {
				async.Signal(polls)
			}
			if _, needed := s.NeedsWitnesses(); needed {
				async.Signal(needsWitnesses)
			}
		}
		if at := c.Deadline(); !at.IsZero() {
			timer.Reset(max(time.Until(at), time.Millisecond))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.Changed():
		case rep := <-vt.reports:
			do(rep)
		case all := <-witnessed:
			do(rollout.Witnessed{Witnesses: all})
		case err := <-results:
			inFlight--
			if err != nil && ctx.Err() == nil {
				vt.Log.Debug("proposal failed", "err", err)
			}
		case <-timer.C:
			do(rollout.Tick{})
		}
	}
	return nil
}

// Leader returns the current leader, if it is known. It uses Raft if this node runs a replica, and
// the members' gossip flags otherwise.
func (vt *Voter) Leader(v *verified.View, members map[member.Index]gossip.Member) (member.Index, bool) {
	if r := vt.Replica(); r != nil {
		l, ok := r.Leader()
		return l.Member, ok
	}
	for _, seat := range v.Electorate.Voters {
		if g, ok := members[seat.Member]; ok && g.State == gossip.Alive && g.Meta.Flags&gossip.FlagLeader != 0 {
			return seat.Member, true
		}
	}
	return 0, false
}

// Leads returns the replica's Raft term, and reports whether it is the leader in that term. The
// result comes from the replica, not from gossip.
func (vt *Voter) Leads() (term uint64, leads bool) {
	r := vt.Replica()
	if r == nil {
		return 0, false
	}
	term = r.Term()
	return term, r.IsLeader() && r.Term() == term // the term may have changed between the calls
}
