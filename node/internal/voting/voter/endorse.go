package voter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
)

var errEndorsing = errors.New("the voter is checking another change")

// snapshot returns this voter's current knowledge of the voters and candidates. If useLeft is true,
// it marks the members that gossip reports as having left. The leader waits longer before it
// replaces such members. The other voters do not need to agree on that longer wait.
func (vt *Voter) snapshot(r *consensus.Replica, v *verified.View, useLeft bool) (*electorate.Snapshot, error) {
	state := r.State()
	if v.Trust == nil || v.Roster == nil || v.Generation() != state.Generation {
		return nil, nodeerr.ErrStarting
	}
	roster, err := vt.loadRoster(v, state.Roster, v.Trust)
	if err != nil {
		return nil, err
	}
	s := &electorate.Snapshot{
		State: state, Roster: roster, Newest: v.Roster, Members: map[member.Index]electorate.Status{},
		Timeouts: electorate.Timeouts{DeadAfter: vt.Cluster.Timing.VoterDead, MinUptime: vt.Cluster.Timing.VoterUp}, Excluded: map[member.Index]bool{},
		Changes: consensus.ChainLimit(state.Level) - len(r.Chain()), Self: v.Self,
	}
	now := time.Now()
	for _, g := range vt.Cluster.Gossip.Members() {
		at := electorate.Status{Left: useLeft && g.State == gossip.Left}
		if g.State == gossip.Alive && g.Meta.Flags&gossip.FlagLeaving == 0 {
			at.Uptime, at.Relayed = max(now.Sub(g.Since), 1), g.Relayed
		}
		s.Members[g.Index] = at
	}
	for _, seat := range state.Electorate.Voters {
		at := s.Members[seat.Member]
		at.Unreachable, at.LogLost = vt.Liveness.Unreachable(seat.Key, now)
		s.Members[seat.Member] = at
	}
	vt.handOver.addTo(s)
	return s, nil
}

// endorse signs a change of voters that the leader has requested, or returns the reason for
// refusing it.
func (vt *Voter) endorse(ctx context.Context, peer envelope.Key, q *electorate.Request) (*envelope.Signature, error) {
	r := vt.Replica()
	if r == nil {
		return nil, nodeerr.ErrStarting
	}
	state := r.State()
	if state.Generation != q.Generation || state.Electorate.Version != q.Version || state.Electorate.Seat(vt.Cluster.Key()) < 0 {
		return nil, errors.New("the voter lists differ")
	}
	if l, ok := r.Leader(); !ok || l.Key != peer {
		return nil, errors.New("only the leader may request an endorsement")
	}
	select {
	case vt.endorsing <- struct{}{}: // one at a time, because each check probes several members
		defer func() { <-vt.endorsing }()
	default:
		return nil, errEndorsing
	}
	if err := vt.checkVoterChange(ctx, r, q.Change); err != nil {
		return nil, err
	}
	c := rollout.SetVoters{Remove: q.Change.Remove, Add: q.Change.Add}
	c.Endorse(state, vt.Cluster.PrivateKey)
	vt.Log.Info("change of voters endorsed", "leader", peer.Short(), "version", state.Electorate.Version+1)
	return &c.Endorsed[0], nil
}

// checkVoterChange decides whether a change of voters is justified. It does not rely on the
// leader's claims. It probes the outgoing voter to see whether that voter's replica still runs. It
// also probes the incoming member and all better candidates to see whether they are ready.
func (vt *Voter) checkVoterChange(ctx context.Context, r *consensus.Replica, c *rollout.SetVoters) error {
	v, state := vt.Cluster.View(), r.State()
	if r.Certified().Order.Electorate.Version != state.Electorate.Version {
		return errors.New("the last change of voters is not signed by a quorum yet")
	}
	if c.Add != nil && !r.Prepared(*c.Add) {
		return fmt.Errorf("member %d is not in this voter's Raft configuration yet", c.Add.Member)
	}
	vt.Liveness.Watch(&state.Electorate, time.Now())
	s, err := vt.snapshot(r, v, false)
	if err != nil {
		return err
	}
	members := s.BetterCandidates(c)
	if c.Add != nil {
		members = append(members, s.Roster.At(c.Add.Member))
	}
	if c.Remove != nil && !(s.HandingOver() && s.Excluded[*c.Remove]) {
		members = append(members, s.Roster.At(*c.Remove))
	}
	members = slices.DeleteFunc(members, func(m *member.Member) bool { return m == nil }) // unknown or revoked
	var responses map[member.Index]electorate.Response
	if s.HandingOver() {
		responses = vt.probeBriefly(ctx, s, members)
	} else {
		responses = vt.probeAll(ctx, members)
	}
	if err := ctx.Err(); err != nil { // the missing responses would let the leader skip candidates
		return err
	}
	if s, err = vt.snapshot(r, v, false); err != nil { // include the probe results
		return err
	}
	return s.CheckChange(c, responses)
}

// probeAll probes members concurrently. The result omits members that do not respond.
func (vt *Voter) probeAll(ctx context.Context, members []*member.Member) map[member.Index]electorate.Response {
	var mu sync.Mutex // guards out
	out := map[member.Index]electorate.Response{}
	var probes sync.WaitGroup
	for _, m := range members {
		probes.Go(func() {
			if a, err := vt.probeVoter(ctx, m.Key); err == nil {
				mu.Lock()
				out[m.Index] = a
				mu.Unlock()
			}
		})
	}
	probes.Wait()
	return out
}
