package planflags

import (
	"context"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/operator"
)

// nowDefaults are the flag defaults with --now, in addition to the deadlines of quickDefaults. All
// robots form one batch, and the first failure rolls it back. The trial is long enough to catch a
// program that exits while it starts.
var nowDefaults = map[string]string{
	"canary": "0%", "canary-min": "0", "waves": "100%", "batch": "100%", "prefetch": "all",
	"soak": "0s", "wave-soak": "0s", "final-soak": "0s", "min-healthy": "3s", "max-failures": "0", "on-wave-fail": "rollback",
}

// Immediate reports whether --now applies. In a development swarm it does by default, unless the user has
// chosen another preset or a plan file.
func (k *Flags) Immediate(c *cli.Env) bool {
	if !k.Cmd.Flags().Changed("now") {
		k.now = !k.quick && !k.careful && k.File == "" && inDevelopment(c)
	}
	return k.now
}

// Unattended reports whether the rollout starts without showing its plan or asking for confirmation.
func (k *Flags) Unattended(c *cli.Env) bool {
	return k.Immediate(c) && inDevelopment(c) && c.Ask == nil
}

func inDevelopment(c *cli.Env) bool {
	h, err := c.Home()
	return err == nil && keystore.IsDevelopment(h.Path())
}

// ReplaceImmediate makes a rollout with --now replace an open rollout of the same kind. If that one is
// rolling back, it waits for the end, and refreshes v.
func (k *Flags) ReplaceImmediate(ctx context.Context, c *cli.Env, v *operator.Operator) error {
	if !k.Immediate(c) || v.Status.Order == nil {
		return nil
	}
	open := v.Swarm().OpenRollout(k.Component)
	if open == nil {
		return nil
	}
	p, err := v.FetchPlan(ctx, open)
	if err != nil || !IsImmediate(p) {
		return err
	}
	if open.StatusValue() != order.RollingOff {
		k.Replace = true
		return nil
	}
	c.Note("Waiting for the rollback of rollout %d", open.ID)
	if _, err := operator.Watch(ctx, v.Client, open.ID, nil, nil); err != nil {
		return err
	}
	return v.Refresh(ctx)
}

// IsImmediate reports whether a plan has no canaries, no test stage, no soak time and a single wave.
func IsImmediate(p *rollout.Plan) bool {
	return p.CanaryPermille == 0 && p.CanaryMin == 0 && !p.Sim && !p.HIL && len(p.Waves) == 1 && p.WaveGate.SoakSeconds == 0 && p.SoakGate.SoakSeconds == 0
}
