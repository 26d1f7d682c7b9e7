package metadata

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// rollbackProtocol exchanges all rollbacks of two members. The request and the response are the
// result of verified.SignedRollbacks.Encode.
const rollbackProtocol = "/starling/withdrawals/1"

// SignedRollbacks spreads the rollbacks that were signed without a quorum. Only a member that holds such
// a document sends requests, so the protocol costs nothing otherwise.
type SignedRollbacks struct {
	Cluster *cluster.State
	RPC     *rpc.Client
	History *history.Log
	Log     *slog.Logger
}

// Protocols lists the protocols that SignedRollbacks serves.
func (ws *SignedRollbacks) Protocols() []rpc.Protocol {
	return []rpc.Protocol{{Name: rollbackProtocol, Urgent: true, MaxRequest: verified.MaxSignedRollbacksBytes, Handler: ws.handleExchange}}
}

func (ws *SignedRollbacks) handleExchange(ctx context.Context, _ envelope.Key, request []byte) ([]byte, error) {
	if err := ws.Cluster.Keeper.OfferRollbacks(ctx, request); err != nil {
		return nil, err
	}
	return ws.Cluster.View().SignedRollbacks.Encode(), nil
}

// Exchange sends this node's documents to a member, and stores those in the response. It returns nil
// if the member has accepted the documents. For an older build, the error wraps p2p.ErrRefused.
func (ws *SignedRollbacks) Exchange(ctx context.Context, to envelope.Key) error {
	response, err := ws.RPC.Call(ctx, to, rollbackProtocol, ws.Cluster.View().SignedRollbacks.Encode(), verified.MaxSignedRollbacksBytes)
	if err != nil {
		return err
	}
	if err := ws.Cluster.Keeper.OfferRollbacks(ctx, response); err != nil && ctx.Err() == nil {
		ws.Log.Warn("cannot store another member's rollbacks", "peer", to.Short(), "err", err)
	}
	return nil
}

// Withdraw stores a signed rollback, and sends it to every reachable member.
func (ws *SignedRollbacks) Withdraw(ctx context.Context, sealed []byte) (*model.RollbackDelivery, error) {
	if !ws.Cluster.IsReady() {
		return nil, nodeerr.ErrNotReady
	}
	if err := ws.Cluster.Keeper.OfferRollback(ctx, sealed); err != nil {
		return nil, fmt.Errorf("%w: %w", nodeerr.ErrRequest, err)
	}
	v := ws.Cluster.View()
	online := lists.Map(ws.Cluster.Reachable(v), func(key envelope.Key) member.Index { return v.Member(key).Index })
	results := ws.spreader().exchangeAll(ctx, v, online)
	out := &model.RollbackDelivery{Schema: "starling.rollback-delivery/v1", Received: []string{}, Offline: []string{}, TooOld: []string{}}
	for _, m := range v.Roster.Members {
		switch i := slices.Index(online, m.Index); {
		case m.Revoked || m.Index == v.Self || cluster.IsSpare(&m):
		case i >= 0 && results[i] == nil:
			out.Received = append(out.Received, string(m.ID))
		case i >= 0 && errors.Is(results[i], p2p.ErrRefused):
			out.TooOld = append(out.TooOld, string(m.ID))
		default:
			out.Offline = append(out.Offline, string(m.ID))
		}
	}
	return out, nil
}

// Spread passes this node's documents on until ctx ends.
func (ws *SignedRollbacks) Spread(ctx context.Context) error { return ws.spreader().run(ctx) }

func (ws *SignedRollbacks) spreader() spreader {
	return spreader{Cluster: ws.Cluster, History: ws.History, Log: ws.Log, exchange: ws.Exchange, holds: func(v *verified.View) (manifest.Digest, bool) {
		return v.SignedRollbacks.Digest, len(v.SignedRollbacks.Pending) > 0
	}}
}
