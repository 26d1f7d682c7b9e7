package admin

import (
	"cmp"
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// KnowledgeSchema is the schema of a Knowledge.
const KnowledgeSchema = "starling.knowledge/v1"

// Knowledge describes how current a node's view of the swarm is.
type Knowledge struct {
	Schema string `json:"schema"`
	// OutdatedSince is set if the node has reached no member, and others can have changed the swarm. It is
	// the time of the last contact or, if that is unknown, of the newest known decision.
	OutdatedSince *time.Time `json:"outdated_since,omitempty"`
	// Branches holds the trust metadata that an owner must merge, and InUse the releases that the order needs.
	Branches [][]byte          `json:"branches,omitempty"`
	InUse    []manifest.Digest `json:"in_use,omitempty"`
}

// CatchUp brings this node up to date from the members that it can reach, and merges what it can.
func (ad *Service) CatchUp(ctx context.Context) (*Knowledge, error) {
	c, out := ad.Cluster, &Knowledge{Schema: KnowledgeSchema}
	v := c.ReadyView()
	if v == nil {
		return nil, model.ErrNotReady
	}
	// Gossip announces each decision of other voters.
	follows := !v.IsVoter() && ad.hasQuorum(v, c.Members()) && time.Since(ad.Syncer.LastContact()) < min(2*c.Timing.Pull, time.Since(c.Started)+time.Second)
	if !follows && ad.OutdatedSince(v) != nil && !ad.Syncer.CatchUp(ctx) {
		out.OutdatedSince = ad.OutdatedSince(v)
	}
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
