package node

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// appliedDepth bounds the log entries that wait for keepAppliedStarts. Further ones are dropped,
// and the voter then requests their documents from other members.
const appliedDepth = 16

// A manifestHint names an image that an operator's node is about to roll out.
type manifestHint struct {
	from  envelope.Key
	image manifest.Digest
}

// expectImage has an eager node fetch an image's manifest while the rollout is being decided. That
// also opens the bulk connection to the operator's node. The hint is dropped if another one waits.
func (n *Node) expectImage(from envelope.Key, image manifest.Digest) {
	v := n.keeper.View()
	if m := v.Member(from); m == nil || m.Role != member.Operator || from == n.key() || !n.eager(v) {
		return
	}
	select {
	case n.hints <- manifestHint{from, image}:
	default:
	}
}

// prefetchManifests follows the hints of expectImage. It asks only the sender of a hint, because
// the release may not have been imported anywhere yet. A manifest is stored under its digest and
// has no effect until a signed release names it.
func (n *Node) prefetchManifests(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case h := <-n.hints:
			if _, err := n.docs.Get(join.ManifestDocument, h.image); err == nil {
				continue
			}
			end := n.coming.begin(h.image)
			request := canonical.Encode(join.DocumentRequest{Format: join.MetaFormat, Kind: join.ManifestDocument, Digest: h.image})
			if _, err := n.askDocument(ctx, h.from, join.ManifestDocument, h.image, request); err != nil && ctx.Err() == nil {
				n.log.Debug("manifest not prefetched", "image", h.image.Short(), "err", err)
			}
			end()
		}
	}
}

// keepAppliedStarts stores the release and the plan that a start carries in the Raft log. A follower
// needs the release to sign the order, and would otherwise request it from another member.
func (w *voter) keepAppliedStarts(ctx context.Context, r *consensus.Replica, applied <-chan []byte) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case entry := <-applied:
			d, err := rollout.DecodeDecision(entry)
			if err == nil && d.Start != nil {
				err = w.n.keepStartDocuments(w.n.keeper.View(), d.Start.Release, d.Start.Plan)
				r.Recheck()
			}
			if err != nil {
				w.n.log.Debug("documents of a log entry not stored", "err", err)
			}
		}
	}
}
