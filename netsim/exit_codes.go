package netsim

import (
	"context"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	planning "github.com/starling-swarm/starling/node/operator"
)

// maxAwaitedMachines is the size of the largest world in which commands wait for their result. A waiting
// command requests the state of all robots once a second.
const maxAwaitedMachines = 60

// awaitRollout waits as "starling ship" does, and lets the checker verify a success.
func (c *command) awaitRollout(id uint64) {
	c.inBackground(func(ctx context.Context, c *command) error {
		r, err := planning.Watch(ctx, c.Client, id, nil, nil)
		if err == nil && planning.Outcome(r) == api.Done {
			c.o.w.checks.OnShipSucceeded(c.node.View(), r)
		}
		return err
	})
}

// awaitRollback waits as "starling rollback" does, and lets the checker verify a success.
func (c *command) awaitRollback(back *planning.RollbackResult) {
	c.inBackground(func(ctx context.Context, c *command) error {
		if reached, err := back.ReachesRobot(ctx, c.Client); err != nil || !reached && back.Delivery != nil {
			return err
		}
		pending, err := back.Await(ctx, c.Client, func(id uint64) (*node.RolloutView, error) { return planning.Watch(ctx, c.Client, id, nil, nil) })
		if component, releases := back.Releases(); err == nil && len(pending) == 0 {
			c.o.w.checks.OnRollbackSucceeded(c.node.View(), component, releases)
		}
		return err
	})
}

// inBackground runs the rest of a command while the story continues, until the operator's node stops.
func (c *command) inBackground(wait func(context.Context, *command) error) {
	o, run := c.o, c.o.running()
	if run == nil || len(o.w.machines()) > maxAwaitedMachines {
		return
	}
	go func() {
		err := o.run(run.ctx, &attempt{}, func(c *command) error { return wait(run.ctx, c) })
		if err != nil && run.ctx.Err() == nil {
			o.w.truth.note(o.name, "step-failed", "waiting for the result: %s", o.failure(err))
		}
	}()
}
