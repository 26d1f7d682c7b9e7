package documents

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/onlooker"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

type wantedDocument struct {
	kind   join.DocumentKind
	digest manifest.Digest
	from   envelope.Key // the only member to ask, or zero
}

// Want queues a background fetch of a document, so that a check that needs the document can pass on
// its next attempt. Repeated requests for the same document cause only one fetch. Want returns
// false if the request was not queued, for example because the queue is full.
func (df *Fetcher) Want(k join.DocumentKind, d manifest.Digest) bool {
	return df.WantFrom(envelope.Key{}, k, d)
}

// WantFrom is like Want, for a document that only one member may have.
func (df *Fetcher) WantFrom(from envelope.Key, k join.DocumentKind, d manifest.Digest) bool {
	if onlooker.Looks() {
		return false
	}
	select {
	case df.wants <- wantedDocument{k, d, from}:
		return true
	default: // the next check requests it again
		return false
	}
}

// FetchWanted fetches the documents that Want has queued, one at a time.
func (df *Fetcher) FetchWanted(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case w := <-df.wants:
			data, err := df.getWanted(ctx, w)
			switch {
			case err == nil && w.kind == join.TrustDocument:
				err = df.Cluster.Keeper.Offer(ctx, &join.MetaReply{Trust: data})
			case err == nil && w.kind == join.RosterDocument:
				err = df.Cluster.Keeper.Offer(ctx, &join.MetaReply{Roster: data})
			case err == nil && w.kind == join.PlanDocument: // its key may have been removed, and OnWanted would request it again
				v := df.Cluster.View()
				_, _, err = rollout.OpenPlan(data, v.Swarm, v.Roles().Plan)
			}
			if err != nil && ctx.Err() == nil {
				df.Log.Debug("document not found", "kind", w.kind, "err", err)
			}
			df.OnWanted(w.kind, err)
		}
	}
}

// FetchForVoter requests the plan and release of the last rollout on a voter. Its status needs them to name
// the pending robots, and a member that became a voter later may lack them.
func (df *Fetcher) FetchForVoter(ctx context.Context) error {
	for v := range df.Cluster.Keeper.Views(ctx) {
		if !v.IsVoter() || v.Order == nil || v.Order.Rollout == nil || !v.Order.Rollout.Status.Final() {
			continue
		}
		df.wantIfMissing(join.PlanDocument, v.Order.Rollout.Plan)
		df.wantIfMissing(join.ReleaseDocument, v.Order.Rollout.Release.Digest)
	}
	return nil
}

func (df *Fetcher) wantIfMissing(k join.DocumentKind, d manifest.Digest) {
	if _, err := df.Cluster.Docs.Get(k, d); err != nil {
		df.Want(k, d)
	}
}

func (df *Fetcher) getWanted(ctx context.Context, w wantedDocument) ([]byte, error) {
	if w.from.IsZero() {
		return df.Get(ctx, w.kind, w.digest)
	}
	if data, err := df.Cluster.Docs.Get(w.kind, w.digest); err == nil {
		return data, nil
	}
	return df.Request(ctx, w.from, w.kind, w.digest)
}

// A manifestHint names an image that an operator's node is about to roll out.
type manifestHint struct {
	from  envelope.Key
	image manifest.Digest
}

// ExpectImage queues a hint that an operator's node is about to roll out an image. The parameter
// from is the key of that node. PrefetchManifests then fetches the image's manifest while the
// voters decide on the rollout. The fetch also opens the bulk connection to that node. If another
// hint is already queued, or if this node may not send extra packets to reduce latency (see
// cluster.State.IsEager), the hint is dropped.
func (df *Fetcher) ExpectImage(from envelope.Key, image manifest.Digest) {
	v := df.Cluster.View()
	if m := v.Member(from); m == nil || m.Role != member.Operator || from == df.Cluster.Key() || !df.Cluster.IsEager(v) {
		return
	}
	select {
	case df.hints <- manifestHint{from, image}:
	default:
	}
}

// PrefetchManifests fetches the manifests of the images that ExpectImage has queued as hints. It
// requests each manifest only from the sender of the hint, because the release may not have been
// imported anywhere else yet. A manifest is stored under its digest and has no effect until a
// signed release names it.
func (df *Fetcher) PrefetchManifests(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case h := <-df.hints:
			if _, err := df.Cluster.Docs.Get(join.ManifestDocument, h.image); err == nil {
				continue
			}
			end := df.pending.begin(h.image)
			if _, err := df.Request(ctx, h.from, join.ManifestDocument, h.image); err != nil && ctx.Err() == nil {
				df.Log.Debug("manifest not prefetched", "image", h.image.Short(), "err", err)
			}
			end()
		}
	}
}
