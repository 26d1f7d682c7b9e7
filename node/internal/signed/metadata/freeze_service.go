package metadata

import (
	"bytes"
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/signed/freeze"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// servicePollInterval is how often the node reads the token that the freeze service has stored.
const servicePollInterval = time.Second

// listMeteredInterval limits how often the list of metered members is written to flash storage.
const listMeteredInterval = time.Minute

// serviceToken returns the freeze token that the freeze service has stored. It returns nil if the
// service has no token, or if v already contains the token.
func (fz *Freezes) serviceToken(v *verified.View) *join.MetaReply {
	if v.Halted && v.HaltCounter == 0 { // the node's token is lost; an older one would let any later unfreeze token count
		return nil
	}
	sealed, err := freeze.StoredToken(fz.Cluster.Dir)
	if err != nil { // the service logs this itself and requests the token from other members
		fz.Log.Debug("cannot read the freeze service's file", "err", err)
	}
	if sealed == nil || bytes.Equal(sealed, v.SealedHalt) {
		return nil
	}
	return &join.MetaReply{Halt: sealed}
}

// SyncWithService adopts the freeze service's token and returns the resulting view.
func (fz *Freezes) SyncWithService(ctx context.Context) *verified.View {
	if r := fz.serviceToken(fz.Cluster.View()); r != nil {
		if err := fz.Cluster.Keeper.Offer(ctx, r); err != nil {
			fz.Log.Debug("cannot store the freeze service's command", "err", err)
		}
	}
	return fz.Cluster.View()
}

// WatchService calls SyncWithService periodically, and tells the service which members are metered.
func (fz *Freezes) WatchService(ctx context.Context) error {
	tick := time.NewTicker(servicePollInterval)
	defer tick.Stop()
	var listed time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			fz.SyncWithService(ctx)
		}
		if fz.Cluster.IsReady() && time.Since(listed) >= listMeteredInterval {
			listed = time.Now()
			fz.listMetered()
		}
	}
}

func (fz *Freezes) listMetered() {
	v := fz.Cluster.View()
	var keys []envelope.Key
	if fz.Cluster.Metered.Load() {
		keys = append(keys, fz.Cluster.Key())
	}
	for _, m := range fz.Cluster.Gossip.Members() {
		if m.Metered && m.Index != v.Self {
			keys = append(keys, v.KeyOf(m.Index))
		}
	}
	if err := freeze.SaveMetered(fz.Cluster.Dir, keys); err != nil {
		fz.Log.Warn("cannot save the list of metered members", "err", err)
	}
}

// RunHooks runs a component's hooks for each freeze. If a freeze service is running, that service
// runs the hooks instead.
func (fz *Freezes) RunHooks(ctx context.Context, component string, hooks install.Hooks) error {
	var last uint64
	for {
		v := fz.Cluster.View()
		if v.Halted && v.HaltCounter != last && !freeze.ServiceRunning(fz.Cluster.Dir) {
			if err := hooks.Run(ctx, install.HookInput{Point: install.Halted, Component: component, Reason: v.HaltReason}); err != nil {
				fz.Log.Error("a freeze hook failed", "component", component, "err", err)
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
