package node

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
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

// askSeat asks a member. A node asks itself without a network.
func (n *Node) askSeat(ctx context.Context, to envelope.Key, q electorate.Request) (electorate.Answer, error) {
	q.Format = electorate.Format
	request := canonical.Encode(q)
	var data []byte
	var err error
	if to == n.key() {
		data, err = n.answerSeat(ctx, to, request)
	} else {
		data, err = n.ask(ctx, to, seatProtocol, request, maxSeatBytes)
	}
	var a electorate.Answer
	if err == nil {
		err = canonical.DecodeFormat(data, maxSeatBytes, "seat answer", electorate.Format, &a)
	}
	return a, err
}

// probe sends a member the cheapest request that every build responds to.
func (n *Node) probe(ctx context.Context, to envelope.Key) (electorate.Answer, error) {
	return n.askSeat(ctx, to, electorate.Request{Kind: electorate.Inquire, Generation: n.keeper.View().Generation()})
}

// answerSeat answers a member of the roster.
func (n *Node) answerSeat(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	var q electorate.Request
	if err := canonical.DecodeFormat(request, maxSeatBytes, "seat request", electorate.Format, &q); err != nil {
		return nil, err
	}
	var err error
	var sig *envelope.Signature
	switch {
	case q.Kind == electorate.Invite:
		err = n.voter.takeInvitation(ctx, peer, &q)
	case q.Kind == electorate.Endorse && q.Change != nil:
		sig, err = n.voter.endorse(ctx, peer, &q)
	case q.Kind != electorate.Inquire:
		err = errors.New("not understood")
	}
	a := n.voter.presence(n.keeper.View(), q.Generation)
	a.Endorsement = sig
	if err != nil {
		a.Refusal = text.Clip(err.Error(), 1<<10)
		n.log.Debug("seat request refused", "peer", peer.Short(), "kind", q.Kind, "err", err)
	}
	return canonical.Encode(a), nil
}
