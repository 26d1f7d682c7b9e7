package node

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/join"
)

// Ping asks what a healthy node keeps running: who keeps the documents, each component,
// gossip, consensus if this node votes, and the store with its disk. It returns nil if all
// have answered, and names the one that has not when ctx ends: for a watchdog. A node that
// has not joined yet is well, however long that takes.
func (n *Node) Ping(ctx context.Context) error {
	if !n.taking() {
		return nil
	}
	for _, part := range []struct {
		name string
		ask  func(context.Context) error
	}{
		{"keeper", func(ctx context.Context) error { return n.keeper.Offer(ctx, &join.MetaReply{Format: join.MetaFormat}) }},
		{"components", n.pingComponents},
		{"gossip", n.gossip.Ping},
		{"consensus", n.pingVoter},
		{"store", n.pingStore},
	} {
		if err := part.ask(ctx); err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
	}
	return nil
}

func (n *Node) pingComponents(ctx context.Context) error {
	for _, r := range n.runners() {
		if err := r.Ping(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (n *Node) pingVoter(ctx context.Context) error {
	if r := n.voter.replica.Load(); r != nil {
		return r.Ping(ctx)
	}
	return nil
}

// pingStore reads the folder of images. What the disk answers is not asked here: a node
// that is started again does not mend it.
func (n *Node) pingStore(ctx context.Context) error {
	answered := make(chan struct{})
	go func() { // ends when the disk answers
		defer close(answered)
		n.cache.At(manifest.Digest{})
		n.cache.Refs.InUse(manifest.Digest{})
		if _, _, err := n.cache.List(); err != nil {
			n.log.Warn("the folder of images cannot be read", "err", err)
		}
	}()
	select {
	case <-answered:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
