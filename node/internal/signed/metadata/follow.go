package metadata

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// Three goroutines keep a node up to date with the swarm's orders. They are separate so that a
// request to an unreachable member in one of them does not delay the others.

// AnnounceViews passes each new view on to gossip, and requests the documents that the view names.
func (sy *Syncer) AnnounceViews(ctx context.Context) error {
	var announced order.Pointer
	var genesis manifest.Digest // the genesis of the announced order
	var ring [][]byte
	roster := sy.Cluster.View().Roster
	again := time.NewTicker(sy.Cluster.Timing.Pull) // a named document may not have been found
	defer again.Stop()
	for {
		v := sy.Cluster.View()
		if at := v.Pointer(); v.Order != nil && (announced.Before(at) || genesis != v.GenesisRef) {
			if !announced.Before(at) { // abandon a generation that has lost
				sy.Cluster.Gossip.Retract()
			}
			sy.Cluster.Gossip.Announce(gossip.Pointer{Pointer: at, Digest: v.Certified().Digest()})
			announced, genesis = at, v.GenesisRef
		}
		sy.requestNamedDocuments(v)
		if sy.Cluster.Gossip.Renumber(v.Self); roster != v.Roster {
			for i, m := range roster.Members {
				if i >= len(v.Roster.Members) || v.Roster.Members[i].Key != m.Key {
					sy.OnRenumbered(m.Index)
				}
			}
			roster = v.Roster
		}
		if !slices.EqualFunc(ring, v.KeysInUse, bytes.Equal) {
			if err := sy.Cluster.Gossip.SetKeys(v.KeysInUse); err != nil {
				sy.Log.Warn("cannot apply the gossip keys", "err", err)
			}
			sy.Cluster.Gossip.RetireKeys(len(v.KeysInUse) > 1 && bytes.Equal(v.KeysInUse[0], v.GossipKeys[0]))
			ring = v.KeysInUse
		}
		if !v.Await(ctx, again.C) {
			return nil
		}
	}
}

// PullAnnounced pulls the orders that other members announce in gossip, normally one at a time. If
// a pull is slow and this node may send extra packets to reduce latency (see
// cluster.State.IsEager), a parallel pull starts from the next member that announces the order.
func (sy *Syncer) PullAnnounced(ctx context.Context) error {
	var pulls errgroup.Group
	pulls.SetLimit(rpc.HedgeWidth)
	for {
		var h gossip.Heard
		select {
		case <-ctx.Done():
			return pulls.Wait()
		case h = <-sy.Cluster.Gossip.Pointers():
		}
		done := make(chan struct{})
		pulls.Go(func() error {
			defer close(done)
			sy.pullPointer(ctx, h)
			return nil
		})
		var hedge <-chan time.Time
		if sy.Cluster.IsEager(sy.Cluster.View()) {
			hedge = time.After(sy.Cluster.Timing.HedgeDelay())
		}
		select {
		case <-done:
		case <-hedge:
		}
	}
}

// pullPointer pulls an announced order, unless this node already has that order. If the pull fails
// during a link outage, pullPointer retries, because gossip repeats a member's announcement only
// after a long time.
func (sy *Syncer) pullPointer(ctx context.Context, h gossip.Heard) {
	v := sy.Cluster.View()
	since, key := v.Pointer(), v.KeyOf(h.From)
	if v.Order != nil && since == h.Pointer.Pointer && h.Digest != v.Certified().Digest() {
		since = order.Pointer{} // two orders for one index: the member must prove its own
	}
	if key.IsZero() || !since.Before(h.Pointer.Pointer) {
		return
	}
	missing := func() bool { return sy.Cluster.View().Pointer().Before(h.Pointer.Pointer) }
	err := sy.RPC.Redial(ctx, key, missing, func() error { return sy.pullSince(ctx, key, "", since) })
	if isUnanswered(err) && ctx.Err() == nil && missing() {
		err = errors.Join(err, sy.pullNewestOrder(ctx, key))
	}
	if err != nil && ctx.Err() == nil {
		sy.Log.Debug("cannot pull the swarm state", "peer", v.NameOf(h.From), "err", err)
	}
}

// isUnanswered reports whether a pull has failed without a response, which congestion can cause.
func isUnanswered(err error) bool {
	return err != nil && !errors.Is(err, errRejected) && !errors.Is(err, p2p.ErrRefused)
}

// PullPeriodically pulls from a member at regular intervals, in case an announcement was missed.
func (sy *Syncer) PullPeriodically(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	newcomer := sy.newcomer // nil while a pull for a newcomer is scheduled
	var last time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case from := <-sy.ahead:
			if err := sy.Pull(ctx, from, ""); err != nil && ctx.Err() == nil {
				sy.Log.Debug("cannot pull the swarm state", "peer", from.Short(), "err", err)
				async.Sleep(ctx, sy.Cluster.Timing.Retry) // a pull can make the member request one in turn
			}
		case <-newcomer:
			newcomer = nil
			timer.Reset(async.Jitter(sy.Cluster.Timing.Retry))
		case <-timer.C:
			newcomer = sy.newcomer
			if c := sy.Cluster; time.Since(last) >= meteredPull || !maySkipPull(c.View(), c.Metered.Load(), c.Gossip.Members()) {
				last = time.Now()
				sy.catchUp(ctx)
				sy.pullFromMissing(ctx)
			}
			timer.Reset(async.Jitter(sy.Cluster.Timing.Pull))
		}
	}
}

// meteredPull replaces Timing.Pull for pulls over a metered link. Each costs a handshake, about 8 KB.
const meteredPull = 20 * time.Minute

// maySkipPull reports whether a periodic pull would use a metered link, either this node's or the
// source's, although nothing suggests that this node is outdated. New orders and freeze tokens arrive
// without such pulls. A missed freeze token shows in the gossip metadata of the other members.
func maySkipPull(v *verified.View, metered bool, members []gossip.Member) bool {
	if v.Order == nil || v.Roster == nil || v.Roster.GossipKey > v.GossipKey {
		return false
	}
	var online, free, disagree int
	for _, m := range members {
		if m.Index == v.Self || m.State > gossip.Suspect {
			continue
		}
		if online++; !m.Metered {
			free++
		}
		if (m.Meta.Flags&gossip.FlagHalted != 0) != v.Halted {
			disagree++
		}
	}
	return (metered || online > 0 && free == 0) && 2*disagree <= online
}
