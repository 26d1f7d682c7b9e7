package metadata

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// newestOrderProtocol requests a member's newest order, and nothing else, from its control host. A pull
// uses the bulk host, where it can time out for as long as images saturate the channel. An abort or a
// rollback must not wait for the end of the download that it cancels.
var newestOrderProtocol = rpc.Method[orderRequest, orderResponse]{
	Name: "/starling/newest-order/1", Format: newestOrderFormat, Idempotent: true, MaxRequest: 128, MaxResponse: maxOrderPushBytes,
}

const newestOrderFormat = 1

type orderRequest struct {
	Format  uint            `cbor:"0,keyasint"`
	Genesis manifest.Digest `cbor:"1,keyasint"`
	Have    order.Pointer   `cbor:"2,keyasint"`
}

type orderResponse struct {
	Format uint        `cbor:"0,keyasint"`
	Order  *join.Proof `cbor:"1,keyasint"` // nil unless it follows the requester's order, under the same genesis
}

// pullNewestOrder requests a member's newest order, and stores it if it verifies. It cannot verify
// an order of voters that this node does not know yet. That needs a pull.
func (sy *Syncer) pullNewestOrder(ctx context.Context, from envelope.Key) error {
	v := sy.Cluster.View()
	r, err := newestOrderProtocol.Call(ctx, sy.RPC, from, orderRequest{newestOrderFormat, v.GenesisRef, v.Pointer()})
	if err != nil || r.Order == nil {
		return err
	}
	return sy.Cluster.Keeper.Offer(ctx, &join.MetaReply{Order: []join.Proof{*r.Order}})
}

func (sy *Syncer) handleOrderRequest(_ context.Context, _ envelope.Key, q *orderRequest) (*orderResponse, error) {
	r, v := &orderResponse{Format: newestOrderFormat}, sy.Cluster.View()
	if v.Order != nil && v.Proven.Certificate != nil && q.Genesis == v.GenesisRef && q.Have.Before(v.Pointer()) {
		r.Order = &verified.EncodeProofs(v.Proven)[0]
	}
	return r, nil
}
