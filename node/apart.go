package node

import (
	"bytes"
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/freeze"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// apartEvery is how often the node reads what the freeze service has heard.
const apartEvery = time.Second

// keptApart is the token of the freeze service, unless v has it; nil is none.
func (n *Node) keptApart(v *verified.View) *join.MetaReply {
	if v.Halted && v.HaltCounter == 0 { // its own is lost, and an older one would let any later clear count
		return nil
	}
	sealed, err := freeze.Kept(n.dir)
	if err != nil { // the service says so, and asks others
		n.log.Debug("the freeze service's file is not read", "err", err)
	}
	if sealed == nil || bytes.Equal(sealed, v.SealedHalt) {
		return nil
	}
	return &join.MetaReply{Halt: sealed}
}

// hearApart takes that token, and returns the view after it.
func (n *Node) hearApart(ctx context.Context) *verified.View {
	if r := n.keptApart(n.keeper.View()); r != nil {
		if err := n.keeper.Offer(ctx, r); err != nil {
			n.log.Debug("the freeze service's token is not kept", "err", err)
		}
	}
	return n.keeper.View()
}

// watchApart does so again and again.
func (n *Node) watchApart(ctx context.Context) error {
	tick := time.NewTicker(apartEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			n.hearApart(ctx)
		}
	}
}

// haltHooks runs a component's hooks for each halt, where no freeze service does.
func (n *Node) haltHooks(ctx context.Context, c Component) error {
	var last uint64
	for {
		v := n.keeper.View()
		if v.Halted && v.HaltCounter != last && !freeze.Served(n.dir) {
			if err := c.Hooks.Run(ctx, install.HookInput{Point: install.Halted, Component: c.Name, Reason: v.HaltReason}); err != nil {
				n.log.Error("a hook of the freeze has failed", "component", c.Name, "err", err)
			}
		}
		last = v.HaltCounter
		select {
		case <-ctx.Done():
			return nil
		case <-v.Superseded:
		}
	}
}

// heedHalts starts both. It returns when the node knows what has come while it did not run.
func (n *Node) heedHalts(ctx context.Context, g *errgroup.Group) {
	n.hearApart(ctx)
	if _, real := n.cfg.Network.(OSNetwork); real { // a service has no other
		g.Go(func() error { return n.watchApart(ctx) })
	}
	for _, c := range n.cfg.Components {
		if c.Hooks.Dir != "" {
			g.Go(func() error { return n.haltHooks(ctx, c) })
		}
	}
}
