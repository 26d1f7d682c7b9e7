package voter

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/electorate"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
)

var errEndorsing = errors.New("looks at another change just now")

// snapshot is what this voter knows now. trustGoodbyes lets gossip say who left: a
// leader waits longer for them, which is nothing that others must agree with.
func (vt *Voter) snapshot(r *consensus.Replica, v *verified.View, trustGoodbyes bool) (*electorate.Snapshot, error) {
	state := r.State()
	if v.Trust == nil || v.Roster == nil || v.Generation() != state.Generation {
		return nil, model.ErrStarting
	}
	roster, err := vt.rosterOf(v, state.Roster, v.Trust)
	if err != nil {
		return nil, err
	}
	s := &electorate.Snapshot{
		State: state, Roster: roster, Newest: v.Roster, Members: map[member.Index]electorate.Status{},
		Timeouts: electorate.Timeouts{DeadAfter: vt.Cluster.Timing.VoterDead, MinUptime: vt.Cluster.Timing.VoterUp}, Excluded: map[member.Index]bool{},
		Changes: consensus.MaxChain - len(r.Chain()),
	}
	now := time.Now()
	for _, g := range vt.Cluster.Gossip.Members() {
		at := electorate.Status{Left: trustGoodbyes && g.State == gossip.Left}
		if g.State == gossip.Alive {
			at.Uptime = max(now.Sub(g.Since), 1)
		}
		s.Members[g.Index] = at
	}
	for _, seat := range state.Electorate.Voters {
		at := s.Members[seat.Member]
		at.Unreachable, at.LogLost = vt.Liveness.Unreachable(seat.Key, now)
		s.Members[seat.Member] = at
	}
	return s, nil
}

// endorse gives this voter's word for a change that a leader wants, or says why not.
func (vt *Voter) endorse(ctx context.Context, peer envelope.Key, q *electorate.Request) (*envelope.Signature, error) {
	r := vt.Replica()
	if r == nil {
		return nil, model.ErrStarting
	}
	state := r.State()
	if state.Generation != q.Generation || state.Electorate.Version != q.Version || state.Electorate.Seat(vt.Cluster.Key()) < 0 {
		return nil, errors.New("knows other voters")
	}
	if l, ok := r.Leader(); !ok || l.Key != peer {
		return nil, errors.New("only the leader may ask")
	}
	select {
	case vt.endorsing <- struct{}{}: // one at a time: each asks around
		defer func() { <-vt.endorsing }()
	default:
		return nil, errEndorsing
	}
	if err := vt.consider(ctx, r, q.Change); err != nil {
		return nil, err
	}
	c := rollout.SetVoters{Remove: q.Change.Remove, Add: q.Change.Add}
	c.Endorse(state, vt.Cluster.PrivateKey)
	vt.Log.Info("change of voters endorsed", "leader", peer.Short(), "enters", c.Add.Member)
	return &c.Endorsed[0], nil
}

// consider asks the one that is to leave whether its seat is there after all, the
// one that is to enter whether it is ready, and those who come first, and then
// judges the change. What a leader says of them counts for nothing.
func (vt *Voter) consider(ctx context.Context, r *consensus.Replica, c *rollout.SetVoters) error {
	v, state := vt.Cluster.View(), r.State()
	if c.Add == nil {
		return errors.New("nobody is to enter")
	}
	if r.Certified().Order.Electorate.Version != state.Electorate.Version {
		return errors.New("the last change of voters has no certificate yet")
	}
	if !r.Prepared(*c.Add) {
		return fmt.Errorf("member %d has no vote in raft yet, as far as is known here", c.Add.Member)
	}
	vt.Liveness.Watch(&state.Electorate, time.Now())
	s, err := vt.snapshot(r, v, false)
	if err != nil {
		return err
	}
	whom := []envelope.Key{c.Add.Key}
	if c.Remove != nil {
		for _, seat := range state.Electorate.Voters {
			if seat.Member == *c.Remove {
				whom = append(whom, seat.Key)
			}
		}
	}
	for _, m := range s.BetterCandidates(c) {
		whom = append(whom, m.Key)
	}
	answers := vt.askAll(ctx, v, whom)
	if s, err = vt.snapshot(r, v, false); err != nil { // with what was just heard
		return err
	}
	return s.CheckChange(c, answers)
}

// askAll asks members at once; those that do not answer are missing in what it
// returns.
func (vt *Voter) askAll(ctx context.Context, v *verified.View, whom []envelope.Key) map[member.Index]electorate.Response {
	var mu sync.Mutex // guards out
	out := map[member.Index]electorate.Response{}
	var g errgroup.Group
	for _, k := range whom {
		g.Go(func() error {
			a, err := vt.probeVoter(ctx, k)
			if m := v.Member(k); err == nil && m != nil {
				mu.Lock()
				out[m.Index] = a
				mu.Unlock()
			}
			return nil
		})
	}
	_ = g.Wait() // nil: silence is an answer too
	return out
}
