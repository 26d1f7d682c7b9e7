package transfer

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/async"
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

// Notice returns the verified notice of a pack between two images, from here or from
// a few members. Unlike other documents it is asked for by what it is about, so it is
// verified before it is kept. A download waits for this, so an eager node stops at the first
// operator's node that has no notice, and leaves the other members to newNotice.
func (ts *Service) Notice(ctx context.Context, from, to manifest.Digest) (*delta.Notice, error) {
	v := ts.Cluster.View()
	if x, err := ts.Cache.Notice(v, from, to); err == nil {
		return x, nil
	}
	return ts.askNotice(ctx, v, ts.Cluster.Candidates(), from, to, ts.Cluster.IsEager(v))
}

// AwaitNotice returns the notice of a pack that is still being made when it is there. Only
// operators' nodes make packs: they are asked again and again, ever more seldom.
func (ts *Service) AwaitNotice(ctx context.Context, from, to manifest.Digest) (*delta.Notice, error) {
	if v := ts.Cluster.View(); ts.Cluster.IsEager(v) { // a robot may have imported a pack that no operator has
		if x, err := ts.askNotice(ctx, v, ts.Cluster.Candidates(), from, to, false); err == nil {
			return x, nil
		}
	}
	for pause := ts.Cluster.Timing.Call / newNoticeShare; ; pause *= 2 {
		again := time.NewTimer(pause)
		select {
		case <-ctx.Done():
			again.Stop()
			return nil, ctx.Err()
		case <-again.C:
		}
		v := ts.Cluster.View()
		if x, err := ts.askNotice(ctx, v, ts.Cluster.OnlineOperators(v), from, to, false); err == nil {
			return x, nil
		}
	}
}

// askNotice asks a few of these members for a notice, and keeps it. With operatorDecides it ends
// when an operator's node responds that it has none; on a fast network the others get a moment more.
func (ts *Service) askNotice(ctx context.Context, v *verified.View, whom []envelope.Key, from, to manifest.Digest, operatorDecides bool) (*delta.Notice, error) {
	ctx, cancel := context.WithTimeout(ctx, ts.Cluster.Timing.Call)
	defer cancel()
	q := join.DocumentRequest{Format: join.MetaFormat, Kind: join.DeltaDocument, Digest: delta.Name(from, to)}
	whom = whom[:min(len(whom), noticeAsks)]
	data, err := async.Hedge(ctx, whom, ts.Cluster.Timing.HedgeDelay(), func(ctx context.Context, peer envelope.Key) ([]byte, error) {
		data, err := ts.Documents.Query(ctx, peer, canonical.Encode(q), join.DeltaDocument.Limit())
		if m := v.Member(peer); err == nil && len(data) == 0 && operatorDecides && m != nil && m.Role == member.Operator {
			if link, ok := ts.RPC.Bulk.Link(peer); !ok || link.MinRTT >= nearbyRTT {
				return nil, nil
			}
			time.AfterFunc(ts.Cluster.Timing.HedgeDelay(), cancel)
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
	if err := ts.Cluster.Docs.Replace(join.DeltaDocument, data); err != nil {
		return nil, err
	}
	return images.OpenNotice(v, data, from, to)
}
