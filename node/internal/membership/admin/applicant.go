package admin

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// An Application is the request of ApplyMethod. The response repeats it.
type Application struct {
	Format uint           `cbor:"0,keyasint"`
	Keys   join.Applicant `cbor:"1,keyasint"`
}

// ApplyMethod carries the keys of an invited person to the node that has issued the invite.
var ApplyMethod = rpc.Method[Application, Application]{Name: "/starling/applicant/1", Format: 1, MaxRequest: 128, MaxResponse: 128, Bulk: true}

func (ad *Service) handleApplication(ctx context.Context, peer envelope.Key, q *Application) (*Application, error) {
	return q, ad.Do(ctx, func(_ context.Context, v *verified.View) error {
		if m := v.Member(peer); m == nil || m.Labels[policy.PersonLabel] == "" {
			return nodeerr.ErrStranger
		}
		return ad.Book.Apply(peer, q.Keys)
	})
}
