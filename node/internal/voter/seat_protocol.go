package voter

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/electorate"
	"github.com/starling-swarm/starling/node/internal/text"
)

const (
	// seatProtocol is about who sits among the voters: one request, one answer.
	seatProtocol = "/starling/seat/1"
	// maxSeatBytes bounds a request and an answer: a change and a signature are the
	// most that they hold.
	maxSeatBytes = 2 << 10
)

// RequestSeat asks a member. A node asks itself without a network.
func (vt *Voter) RequestSeat(ctx context.Context, to envelope.Key, q electorate.Request) (electorate.Response, error) {
	q.Format = electorate.Format
	request := canonical.Encode(q)
	data, err := vt.RPC.CallAny(ctx, to, seatProtocol, request, maxSeatBytes)
	var a electorate.Response
	if err == nil {
		err = canonical.DecodeFormat(data, maxSeatBytes, "seat answer", electorate.Format, &a)
	}
	return a, err
}

// Probe sends a member the cheapest request that every build responds to.
func (vt *Voter) Probe(ctx context.Context, to envelope.Key) (electorate.Response, error) {
	return vt.RequestSeat(ctx, to, electorate.Request{Kind: electorate.Inquire, Generation: vt.Cluster.View().Generation()})
}

// handleSeat answers a member of the roster.
func (vt *Voter) handleSeat(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	var q electorate.Request
	if err := canonical.DecodeFormat(request, maxSeatBytes, "seat request", electorate.Format, &q); err != nil {
		return nil, err
	}
	var err error
	var sig *envelope.Signature
	switch {
	case q.Kind == electorate.Invite:
		err = vt.takeInvitation(ctx, peer, &q)
	case q.Kind == electorate.Endorse && q.Change != nil:
		sig, err = vt.endorse(ctx, peer, &q)
	case q.Kind != electorate.Inquire:
		err = errors.New("not understood")
	}
	a := vt.presence(vt.Cluster.View(), q.Generation)
	a.Endorsement = sig
	if err != nil {
		a.Refusal = text.Clip(err.Error(), 1<<10)
		vt.Log.Debug("seat request refused", "peer", peer.Short(), "kind", q.Kind, "err", err)
	}
	return canonical.Encode(a), nil
}

// probeVoters asks every seat once, and waits for the answers.
func (vt *Voter) probeVoters(ctx context.Context, e *order.Electorate) {
	vt.Liveness.Watch(e, time.Now())
	var g errgroup.Group
	for _, v := range e.Voters {
		g.Go(func() error {
			if _, err := vt.probeVoter(ctx, v.Key); err != nil && ctx.Err() == nil {
				vt.Log.Debug("voter does not answer", "member", v.Member, "err", err)
			}
			return nil
		})
	}
	_ = g.Wait() // nil: whoever does not answer is not heard, and that is all
}

// probeVoter asks a member how it stands, and notes the answer. It takes half of the
// usual time, for others wait for this voter meanwhile.
func (vt *Voter) probeVoter(ctx context.Context, k envelope.Key) (electorate.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, vt.Cluster.Timing.Call/2)
	defer cancel()
	a, err := vt.Probe(ctx, k)
	if err != nil {
		a = electorate.Response{}
	}
	vt.Liveness.Record(k, a, time.Now())
	return a, err
}
