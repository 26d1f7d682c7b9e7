package enrol

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/join"
)

// JoinNow serves discovery.JoinNowProtocol to the operator's node that has issued the invite, which may
// be nil. The returned channel signals each request; see Joiner.RetryNow.
func JoinNow(invite *join.Invite) (rpc.Protocol, <-chan struct{}) {
	requests := make(chan struct{}, 1)
	handle := func(_ context.Context, peer envelope.Key, _ []byte) ([]byte, error) {
		if invite == nil || peer != invite.Operator {
			return nil, model.ErrStranger
		}
		async.Signal(requests)
		return nil, nil
	}
	return rpc.Protocol{Name: discovery.JoinNowProtocol, Bulk: true, Urgent: true, Joining: true, Handler: handle}, requests
}
