package voter

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
)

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
	var g errgroup.Group
	for _, v := range e.Voters {
		g.Go(func() error {
			if _, err := vt.probeVoter(ctx, v.Key); err != nil && ctx.Err() == nil {
				vt.Log.Debug("voter is not responding", "member", v.Member, "err", err)
			}
			return nil
		})
	}
	_ = g.Wait() // always nil: Liveness records the failures
}

// probeVoter requests a member's status and records the result in Liveness. It uses half the usual
// timeout, because the leader may be waiting for this voter's response.
func (vt *Voter) probeVoter(ctx context.Context, k envelope.Key) (electorate.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, vt.Cluster.Timing.Call/2)
	defer cancel()
	a, err := vt.Probe(ctx, k)
	if err != nil {
		a = electorate.Response{}
	}
	if !errors.Is(ctx.Err(), context.Canceled) { // a cancelled probe proves nothing
		vt.Liveness.Record(k, a, time.Now())
	}
	return a, err
}
