package voter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
	"github.com/starling-swarm/starling/node/model"
)

const (
	// inviteHeartbeats is how long an invitation is valid, in heartbeats. That is longer than the
	// leader needs from the replica's start to the certificate. If the change takes longer, the
	// leader repeats the invitation.
	inviteHeartbeats = 120
	// maxDamaged is the number of consecutive failures after which the replica's directory counts
	// as lost. A single failure may be caused by a full disk or a lying leader.
	maxDamaged = 5
)

// seating holds the local state that, together with the electorate, determines this node's Raft
// server ID.
type seating struct {
	mu sync.Mutex // guards the fields below; never held across I/O
	// invited is the latest invitation to become a voter.
	invited invitation
	// lost identifies a server ID of this node whose Raft log is lost.
	lost invitation
}

type invitation struct {
	generation, version uint32 // version is that of the electorate after the change
	server              string
	until               time.Time
}

// serverID returns the Raft server ID under which this node should run a replica, or "" for no
// replica. until is the expiry of a pending invitation, and zero otherwise.
func (vt *Voter) serverID(v *verified.View) (server string, until time.Time) {
	if v.Electorate == nil {
		return "", time.Time{}
	}
	vt.seating.mu.Lock()
	in, lost := vt.seating.invited, vt.seating.lost
	vt.seating.mu.Unlock()
	if i := v.Electorate.Seat(v.Key); i >= 0 {
		s := v.Electorate.Voters[i].Server
		if lost.generation != v.Generation() || lost.server != s {
			return s, time.Time{}
		}
	}
	if in.generation != v.Generation() || in.version != v.Electorate.Version+1 {
		return "", time.Time{}
	}
	if r := vt.Replica(); r != nil {
		if e := r.State().Electorate; e.Version == in.version && e.Seat(v.Key) >= 0 {
			return in.server, time.Time{} // the change is applied, but not certified yet
		}
	}
	if time.Now().Before(in.until) {
		return in.server, in.until
	}
	return "", time.Time{}
}

// seatStatus returns this node's status as a voter or candidate in the generation.
func (vt *Voter) seatStatus(v *verified.View, generation uint32) electorate.Response {
	a := electorate.Response{Format: electorate.Format}
	me := v.Me()
	if v.Generation() != generation || me == nil {
		return a
	}
	relayed := vt.isRelayed(v) // see the documentation of package electorate
	a.Ready = (!me.NoVote || v.IsVoter()) && !relayed && v.Alarm == "" && !vt.Cluster.Leaving.Load()
	if s := vt.Serving.Load(); s != nil && !relayed {
		a.Server = *s
	}
	vt.seating.mu.Lock()
	defer vt.seating.mu.Unlock()
	if vt.seating.lost.generation == generation {
		a.Lost = vt.seating.lost.server
	}
	return a
}

// isRelayed reports whether this node takes part in the swarm through relays.
func (vt *Voter) isRelayed(v *verified.View) bool {
	if !vt.Cluster.IsReady() {
		return false
	}
	self, _ := vt.Cluster.Gossip.Lookup(v.Self)
	return self.Relayed
}

// acceptInvitation starts a replica so that this node can become a voter, and returns when the
// replica runs. Any voter may invite the node, because becoming a voter still requires the
// endorsement of a quorum.
func (vt *Voter) acceptInvitation(ctx context.Context, peer envelope.Key, q *electorate.Request) error {
	v := vt.Cluster.View()
	if v.Electorate != nil && v.Generation() == q.Generation && v.Electorate.Version < q.Version {
		if err := vt.Syncer.Pull(ctx, peer, ""); err != nil {
			return fmt.Errorf("cannot download the newest swarm state: %w", err)
		}
		v = vt.Cluster.View()
	}
	switch {
	case v.Electorate == nil || v.Generation() != q.Generation || v.Electorate.Version != q.Version:
		return errors.New("the voter lists differ")
	case v.Electorate.Seat(peer) < 0:
		return errors.New("the request to become a voter was not sent by a voter")
	case q.Server == "" || len(q.Server) > 48:
		return errors.New("invalid Raft server ID")
	case !vt.seatStatus(v, q.Generation).Ready && !wasSeated(v, q.Server):
		return errors.New("the member cannot become a voter now")
	}
	vt.seating.mu.Lock()
	vt.seating.invited = invitation{q.Generation, q.Version + 1, q.Server, time.Now().Add(inviteHeartbeats * vt.Cluster.Timing.Heartbeat)}
	vt.seating.mu.Unlock()
	vt.seatChanged.Wake()
	for {
		next := vt.seatChanged.Next()
		if s := vt.Serving.Load(); s != nil && *s == q.Server {
			return nil
		}
		select {
		case <-next:
		case <-ctx.Done():
			return errors.New("the Raft replica has not started yet")
		}
	}
}

// wasSeated reports whether this node has been a voter of the generation under the given server ID. Its
// successor may need its Raft vote (see recallUnseated), even if it cannot become a voter again.
func wasSeated(v *verified.View, server string) bool {
	seat := order.Voter{Member: v.Self, Key: v.Key, Server: server}
	lists := func(p order.Proven) bool { return slices.Contains(p.Order.Electorate.Voters, seat) }
	return v.Genesis != nil && lists(order.Proven{Order: &v.Genesis.Order}) || slices.ContainsFunc(v.Chain, lists)
}

// watchSeat blocks until this node should stop running a replica under the given Raft server ID.
func (vt *Voter) watchSeat(ctx context.Context, was *verified.View, server string) error {
	for ctx.Err() == nil {
		next, v := vt.seatChanged.Next(), vt.Cluster.View()
		now, until := vt.serverID(v)
		if v.GenesisRef != was.GenesisRef || now != server {
			return nil
		}
		var expiry <-chan time.Time
		if !until.IsZero() {
			expiry = time.After(time.Until(until))
		}
		select {
		case <-ctx.Done():
		case <-v.Superseded:
		case <-next:
		case <-expiry:
		}
	}
	return nil
}

// recordReplicaFailure records why a replica has stopped, and reports whether to retry at once. If
// the Raft log is lost, the node gives up its server ID. The other voters learn that from their
// probes, and the leader invites the node under a new ID.
func (vt *Voter) recordReplicaFailure(v *verified.View, server string, err error, took time.Duration) bool {
	if errors.Is(err, consensus.ErrLost) {
		vt.seating.mu.Lock()
		vt.seating.lost = invitation{generation: v.Generation(), server: server}
		vt.seating.mu.Unlock()
		vt.Log.Error("this voter's raft log is lost; waiting to be added as a voter again", "server", server, "err", err)
		vt.History.Record(model.Event{Kind: "seat-lost", Member: string(v.ID), Text: "this voter has lost its Raft log and is waiting for the other voters to add it again"})
		return true
	}
	vt.Log.Error("the voter stopped; restarting it", "err", err)
	vt.History.Record(model.Event{Kind: "voting-ended", Text: err.Error()})
	if !errors.Is(err, consensus.ErrDamaged) && !errors.Is(err, consensus.ErrDiverged) || took > vt.Cluster.Timing.VoterDead {
		vt.damaged = 0
		return false
	}
	if vt.damaged++; vt.damaged < maxDamaged {
		return false
	}
	vt.damaged = 0
	if err := vt.moveDamagedLog(v); err != nil {
		vt.Log.Error("cannot move this voter's raft directory aside", "err", err)
	}
	return false
}

// maxSeatBytes limits a request or response, which holds at most a change and a signature.
const maxSeatBytes = 2 << 10

// seatProtocol carries probes, invitations, endorsement requests and resignations. Each request
// has one response.
var seatProtocol = rpc.Method[electorate.Request, electorate.Response]{
	Name: "/starling/seat/1", Format: electorate.Format, MaxRequest: maxSeatBytes, MaxResponse: maxSeatBytes,
}

// RequestSeat sends a seatProtocol request to a member. A request to this node bypasses the
// network.
func (vt *Voter) RequestSeat(ctx context.Context, to envelope.Key, q electorate.Request) (electorate.Response, error) {
	q.Format = electorate.Format
	a, err := seatProtocol.Call(ctx, vt.RPC, to, q)
	if err != nil {
		return electorate.Response{}, err
	}
	return *a, nil
}

// Probe sends a member the cheapest request that every build responds to.
func (vt *Voter) Probe(ctx context.Context, to envelope.Key) (electorate.Response, error) {
	return vt.RequestSeat(ctx, to, electorate.Request{Kind: electorate.Inquire, Generation: vt.Cluster.View().Generation()})
}

// handleSeat serves seatProtocol to a member of the roster.
func (vt *Voter) handleSeat(ctx context.Context, peer envelope.Key, q *electorate.Request) (*electorate.Response, error) {
	var err error
	var sig *envelope.Signature
	switch {
	case q.Kind == electorate.Invite:
		err = vt.acceptInvitation(ctx, peer, q)
	case q.Kind == electorate.Endorse && q.Change != nil:
		sig, err = vt.endorse(ctx, peer, q)
	case q.Kind == electorate.Resign:
		err = vt.acceptResignation(ctx, peer, q)
	case q.Kind != electorate.Inquire:
		err = errors.New("unknown request")
	}
	a := vt.seatStatus(vt.Cluster.View(), q.Generation)
	a.Endorsement = sig
	if err != nil {
		a.Refusal = human.Clip(err.Error(), 1<<10)
		vt.Log.Debug("voter change request refused", "peer", peer.Short(), "kind", q.Kind, "err", err)
	}
	return &a, nil
}

// probeVoters probes every voter once and waits for the responses.
func (vt *Voter) probeVoters(ctx context.Context, e *order.Electorate) {
	vt.Liveness.Watch(e, time.Now())
	var probes sync.WaitGroup
	for _, v := range e.Voters {
		probes.Go(func() {
			if _, err := vt.probeVoter(ctx, v.Key); err != nil && ctx.Err() == nil {
				vt.Log.Debug("voter is not responding", "member", v.Member, "err", err)
			}
		})
	}
	probes.Wait()
}

// probeVoter requests a member's status and records the result in Liveness. It uses half the usual
// timeout, because the leader may be waiting for this voter's response.
func (vt *Voter) probeVoter(ctx context.Context, k envelope.Key) (electorate.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, vt.Cluster.Timing.Call/2)
	defer cancel()
	a, err := vt.Probe(ctx, k)
	if !errors.Is(ctx.Err(), context.Canceled) { // a cancelled probe proves nothing
		vt.Liveness.Record(k, a, time.Now())
	}
	return a, err
}
