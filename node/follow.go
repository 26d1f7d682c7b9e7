package node

import (
	"bytes"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
)

// Three goroutines keep a node up to date with the swarm's orders. They are separate so that a
// request to an unreachable member in one of them does not delay the others.

// announceViews passes each new view on to gossip, and requests the documents that it names.
func (n *Node) announceViews(ctx context.Context) error {
	var announced order.Pointer
	var genesis manifest.Digest // of announced
	var ring [][]byte
	again := time.NewTicker(n.time.meta) // a named document may not have been found
	defer again.Stop()
	for {
		v := n.keeper.View()
		if at := v.Pointer(); v.Order != nil && (announced.Before(at) || genesis != v.GenesisRef) {
			if !announced.Before(at) { // a start by a key that was taken out is given up
				n.gossip.Retract()
			}
			n.gossip.Announce(gossip.Pointer{Pointer: at, Digest: v.Order.Digest()})
			announced, genesis = at, v.GenesisRef
		}
		n.wantNamed(v)
		if !slices.EqualFunc(ring, v.KeysInUse, bytes.Equal) {
			if err := n.gossip.SetKeys(v.KeysInUse); err != nil {
				n.log.Warn("gossip keys refused", "err", err)
			}
			ring = v.KeysInUse
		}
		select {
		case <-ctx.Done():
			return nil
		case <-v.Superseded:
		case <-again.C:
		}
	}
}

// pullAnnounced pulls the orders that other members announce, one at a time. An eager node does not
// wait long for a slow member: it also pulls from the next member that announces the order.
func (n *Node) pullAnnounced(ctx context.Context) error {
	var pulls errgroup.Group
	pulls.SetLimit(askWidth)
	for {
		var h gossip.Heard
		select {
		case <-ctx.Done():
			return pulls.Wait()
		case h = <-n.gossip.Pointers():
		}
		done := make(chan struct{})
		pulls.Go(func() error {
			defer close(done)
			n.pullPointer(ctx, h)
			return nil
		})
		var hedge <-chan time.Time
		if n.eager(n.keeper.View()) {
			hedge = time.After(n.time.call / askShare)
		}
		select {
		case <-done:
		case <-hedge:
		}
	}
}

// pullPointer pulls an announced order unless this node has it. Gossip repeats a member's
// announcement only after a long time, so a pull that meets a fade is retried here.
func (n *Node) pullPointer(ctx context.Context, h gossip.Heard) {
	v := n.keeper.View()
	since, key := v.Pointer(), v.KeyOf(h.From)
	if v.Order != nil && since == h.Pointer.Pointer && h.Digest != v.Order.Digest() {
		since = order.Pointer{} // two orders for one index: the member must prove its own
	}
	if key.IsZero() || !since.Before(h.Pointer.Pointer) {
		return
	}
	missing := func() bool { return n.keeper.View().Pointer().Before(h.Pointer.Pointer) }
	err := n.redial(ctx, key, missing, func() error { return n.pullSince(ctx, key, "", since) })
	if err != nil && ctx.Err() == nil {
		n.log.Debug("order not pulled", "peer", v.NameOf(h.From), "err", err)
	}
}

// pullPeriodically pulls from some member now and then, in case an announcement was missed.
func (n *Node) pullPeriodically(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	newcomer := n.newcomer // nil while the timer is set for one
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-newcomer:
			newcomer = nil
			timer.Reset(jitter(n.time.retry))
		case <-timer.C:
			newcomer = n.newcomer
			n.catchUp(ctx)
			n.askMissing(ctx)
			timer.Reset(jitter(n.time.meta))
		}
	}
}
