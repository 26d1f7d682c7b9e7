package node

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/images"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// noticeAsks is how many members are asked for a notice: whoever made it comes
// first, and those who used it have it too.
const noticeAsks = 8

// newNoticeShare of the time for a call passes before it is asked for the first time whether a
// pack is made by now.
const newNoticeShare = 5

// nearbyRTT is the round trip below which asking further members does not delay a download noticeably.
const nearbyRTT = 5 * time.Millisecond

// notice returns the verified notice of a pack between two images, from here or from
// a few members. Unlike other documents it is asked for by what it is about, so it is
// verified before it is kept. A download waits for this, so an eager node stops at the first
// operator's node that has no notice, and leaves the other members to newNotice.
func (n *Node) notice(ctx context.Context, from, to manifest.Digest) (*delta.Notice, error) {
	v := n.keeper.View()
	if x, err := n.cache.Notice(v, from, to); err == nil {
		return x, nil
	}
	return n.askNotice(ctx, v, n.candidates(), from, to, n.eager(v))
}

// newNotice returns the notice of a pack that is still being made when it is there. Only
// operators' nodes make packs: they are asked again and again, ever more seldom.
func (n *Node) newNotice(ctx context.Context, from, to manifest.Digest) (*delta.Notice, error) {
	if v := n.keeper.View(); n.eager(v) { // a robot may have imported a pack that no operator has
		if x, err := n.askNotice(ctx, v, n.candidates(), from, to, false); err == nil {
			return x, nil
		}
	}
	for pause := n.time.call / newNoticeShare; ; pause *= 2 {
		again := time.NewTimer(pause)
		select {
		case <-ctx.Done():
			again.Stop()
			return nil, ctx.Err()
		case <-again.C:
		}
		v := n.keeper.View()
		if x, err := n.askNotice(ctx, v, n.operatorsThere(v), from, to, false); err == nil {
			return x, nil
		}
	}
}

// askNotice asks a few of these members for a notice, and keeps it. With operatorDecides it ends
// when an operator's node responds that it has none; on a fast network the others get a moment more.
func (n *Node) askNotice(ctx context.Context, v *verified.View, whom []envelope.Key, from, to manifest.Digest, operatorDecides bool) (*delta.Notice, error) {
	ctx, cancel := context.WithTimeout(ctx, n.time.call)
	defer cancel()
	q := join.DocumentRequest{Format: join.MetaFormat, Kind: join.DeltaDocument, Digest: delta.Name(from, to)}
	whom = whom[:min(len(whom), noticeAsks)]
	data, err := hedged(ctx, whom, n.time.call/askShare, func(ctx context.Context, peer envelope.Key) ([]byte, error) {
		data, err := n.callDocument(ctx, peer, canonical.Encode(q), join.DeltaDocument.Limit())
		if m := v.Member(peer); err == nil && len(data) == 0 && operatorDecides && m != nil && m.Role == member.Operator {
			if link, ok := n.bulk.Link(peer); !ok || link.MinRTT >= nearbyRTT {
				return nil, nil
			}
			time.AfterFunc(n.time.call/askShare, cancel)
		}
		if err == nil {
			_, err = images.OpenNotice(v, data, from, to)
		}
		return data, err
	})
	if err != nil {
		return nil, err
	}
	if len(data) == 0 {
		return nil, verified.ErrNoDocument
	}
	if err := n.docs.Replace(join.DeltaDocument, data); err != nil {
		return nil, err
	}
	return images.OpenNotice(v, data, from, to)
}
