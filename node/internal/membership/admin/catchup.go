package admin

import (
	"cmp"
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// CatchUp brings this node up to date from the members that it can reach, and merges what it can.
func (ad *Service) CatchUp(ctx context.Context) (*model.Knowledge, error) {
	c, out := ad.Cluster, &model.Knowledge{Schema: model.KnowledgeSchema}
	v := c.ReadyView()
	if v == nil {
		return nil, nodeerr.ErrNotReady
	}
	// Gossip announces each decision of other voters.
	follows := !v.IsVoter() && ad.hasQuorum(v, c.Members()) && time.Since(ad.Syncer.LastContact()) < min(2*c.Timing.Pull, time.Since(c.Started)+time.Second)
	if !follows && ad.OutdatedSince(v) != nil && !ad.Syncer.CatchUp(ctx) {
		out.OutdatedSince = ad.OutdatedSince(v)
	}
	awaitVotingLaptop(ctx, ad)
	if err := ad.awaitMerge(ctx); err != nil {
		return nil, err
	}
	v = c.View()
	for _, s := range v.Split.Trusts {
		out.Branches, out.InUse = append(out.Branches, s.Bundle().Encode()), c.Docs.Preference(v.Certified()).InUse
	}
	return out, nil
}

// awaitMerge waits for the merger's steps that can succeed now, for a limited time.
func (ad *Service) awaitMerge(ctx context.Context) error {
	c := ad.Cluster
	for end := time.Now().Add(3 * c.Timing.Call); c.OperatorNode && time.Now().Before(end); {
		v := c.View()
		if !ad.KeyIsValid(v) || len(v.Split.Rosters) == 0 && !(ad.merger.needsRestart(v) && quorumOnline(v, c.Members())) || !async.Sleep(ctx, c.Timing.Retry/8) {
			break
		}
	}
	return ctx.Err()
}

// OutdatedSince returns the time up to which a node that reaches no member knows the swarm. It returns nil
// if no other member can make a decision.
func (ad *Service) OutdatedSince(v *verified.View) *time.Time {
	if v.Order == nil || v.IsVoter() && len(v.Electorate.Voters) == 1 && !hasOtherOperator(v) {
		return nil
	}
	return new(cmp.Or(ad.Syncer.LastContact(), time.Unix(v.Order.Time, 0).UTC()))
}
