package metadata

import (
	"bytes"
	"context"
	"time"

	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/freeze"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// servicePollInterval is how often the node reads what the freeze service has heard.
const servicePollInterval = time.Second

// serviceToken is the token of the freeze service, unless v has it; nil is none.
func (fz *Freezes) serviceToken(v *verified.View) *join.MetaReply {
	if v.Halted && v.HaltCounter == 0 { // its own is lost, and an older one would let any later clear count
		return nil
	}
	sealed, err := freeze.StoredToken(fz.Cluster.Dir)
	if err != nil { // the service says so, and asks others
		fz.Log.Debug("the freeze service's file is not read", "err", err)
	}
	if sealed == nil || bytes.Equal(sealed, v.SealedHalt) {
		return nil
	}
	return &join.MetaReply{Halt: sealed}
}

// SyncWithService takes that token, and returns the view after it.
func (fz *Freezes) SyncWithService(ctx context.Context) *verified.View {
	if r := fz.serviceToken(fz.Cluster.View()); r != nil {
		if err := fz.Cluster.Keeper.Offer(ctx, r); err != nil {
			fz.Log.Debug("the freeze service's token is not kept", "err", err)
		}
	}
	return fz.Cluster.View()
}

// WatchService does so again and again.
func (fz *Freezes) WatchService(ctx context.Context) error {
	tick := time.NewTicker(servicePollInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			fz.SyncWithService(ctx)
		}
	}
}

// RunHooks runs a component's hooks for each halt, where no freeze service does.
func (fz *Freezes) RunHooks(ctx context.Context, component string, hooks install.Hooks) error {
	var last uint64
	for {
		v := fz.Cluster.View()
		if v.Halted && v.HaltCounter != last && !freeze.ServiceRunning(fz.Cluster.Dir) {
			if err := hooks.Run(ctx, install.HookInput{Point: install.Halted, Component: component, Reason: v.HaltReason}); err != nil {
				fz.Log.Error("a hook of the freeze has failed", "component", component, "err", err)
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
