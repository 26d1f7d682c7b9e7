package admin

import (
	"context"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// SetIntermittentPower signs a roster that states whether the robots' power is cut routinely.
func (ad *Service) SetIntermittentPower(ctx context.Context, intermittent bool) error {
	isSet := func(r *member.Roster) bool { return policy.Of(r).IntermittentPower == intermittent }
	return ad.changeRoster(ctx, func() error {
		return ad.Do(ctx, func(ctx context.Context, v *verified.View) error {
			if isSet(v.Roster) {
				return nil
			}
			next, p := nextRoster(v.Roster), policy.Of(v.Roster)
			p.IntermittentPower = intermittent
			p.Store(next.Members)
			if err := ad.SignRoster(ctx, v, next); err != nil {
				return err
			}
			text := "the power of the robots was declared continuous"
			if intermittent {
				text = "the power of the robots was declared intermittent"
			}
			ad.History.Record(model.Event{Kind: "power", Text: text})
			return nil
		})
	}, isSet)
}
