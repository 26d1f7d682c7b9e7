package transfer

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// maxNoticeSources limits the members from which a notice is requested. The operator that built the
// pack comes first, and members that have used the pack also have its notice.
const maxNoticeSources = 8

// noticePollDivisor sets the delay before AwaitNotice first polls the operators: Timing.Call divided
// by this value.
const noticePollDivisor = 5

// nearbyRTT is the round-trip time below which requests to further members do not delay a download
// noticeably.
const nearbyRTT = 5 * time.Millisecond

// Notice returns the verified notice (the signed announcement) of the delta pack between two
// images, from local storage or from a few members. Unlike other documents, a notice is requested
// by the pair of images instead of by its digest, so it is verified before it is stored.
//
// A download waits for this call. It therefore gives up as soon as an operator's node responds that it
// has no notice. AwaitNotice can still find the notice later.
func (ts *Service) Notice(ctx context.Context, from, to manifest.Digest) (*delta.Notice, error) {
	v := ts.Cluster.View()
	if x, err := ts.Cache.Notice(v, from, to); err == nil {
		return x, nil
	}
	return ts.requestNotice(ctx, v, ts.Cluster.Candidates(), from, to, true)
}

// AwaitNotice waits for the notice of a pack that is still being built. Only operator nodes build
// packs, so it polls them with exponential backoff.
func (ts *Service) AwaitNotice(ctx context.Context, from, to manifest.Digest) (*delta.Notice, error) {
	// A robot may have imported a pack that no operator has.
	if x, err := ts.requestNotice(ctx, ts.Cluster.View(), ts.Cluster.Candidates(), from, to, false); err == nil {
		return x, nil
	}
	for pause := ts.Cluster.Timing.Call / noticePollDivisor; async.Sleep(ctx, pause); pause *= 2 {
		v := ts.Cluster.View()
		if x, err := ts.requestNotice(ctx, v, ts.Cluster.OnlineOperators(v), from, to, false); err == nil {
			return x, nil
		}
	}
	return nil, ctx.Err()
}

// requestNotice requests a pack's notice from the first few of the given members, and stores the
// notice. If operatorDecides is true, it gives up when an operator's node responds that it has no
// notice. If the round-trip time to that node is below nearbyRTT, it waits briefly for the other
// members before it gives up.
func (ts *Service) requestNotice(ctx context.Context, v *verified.View, whom []envelope.Key, from, to manifest.Digest, operatorDecides bool) (*delta.Notice, error) {
	ctx, cancel := context.WithTimeout(ctx, ts.Cluster.Timing.Call)
	defer cancel()
	whom = whom[:min(len(whom), maxNoticeSources)]
	data, err := rpc.Hedge(ctx, whom, ts.Cluster.Timing.HedgeDelay(), func(ctx context.Context, peer envelope.Key) ([]byte, error) {
		data, err := ts.Documents.Query(ctx, peer, join.DeltaDocument, delta.Name(from, to))
		if m := v.Member(peer); err == nil && len(data) == 0 && operatorDecides && m != nil && m.Role == member.Operator {
			if link, ok := ts.RPC.Bulk.Link(peer); !ok || link.MinRTT >= nearbyRTT {
				return nil, nil
			}
			time.AfterFunc(ts.Cluster.Timing.HedgeDelay(), cancel)
		}
		if err == nil {
			_, err = inventory.OpenNotice(v, data, from, to)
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
	return inventory.OpenNotice(v, data, from, to)
}
