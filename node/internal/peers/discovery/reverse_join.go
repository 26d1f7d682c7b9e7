package discovery

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
)

// JoinNowProtocol asks a machine with an invite to send its join request over the requester's
// connection. Request and response are empty. It is for the first member of a swarm whose operator's
// node is behind NAT; later members join through a relay.
const JoinNowProtocol = "/starling/join-now/1"

// joinCalls limits the wait for such a machine, in units of Timing.Call.
const joinCalls = 2

var errNotJoined = errors.New("is waiting to join, but has not been admitted; run starling status on that machine to see why")

// letJoin connects to a non-member at a bulk address, and waits until it has joined and responds as a
// member. It returns model.ErrStranger unless the machine has an invite from this node.
func (ds *Service) letJoin(ctx context.Context, key envelope.Key, addr string) error {
	t := ds.Cluster.Timing
	ctx, cancel := context.WithTimeout(ctx, joinCalls*t.Call)
	defer cancel()
	if _, err := ds.RPC.Bulk.CallAt(ctx, addr, key, JoinNowProtocol, nil, 0); err != nil {
		ds.Log.Debug("no joining machine at the address", "addr", addr, "err", err)
		return model.ErrStranger
	}
	for async.Sleep(ctx, t.Retry/rpc.RedialShare) { // nothing announces that it has started
		if ds.Cluster.IsMember(key) && ds.Contact(ctx, key, addr) == nil {
			return nil
		}
	}
	return errNotJoined
}
