package intervene

import (
	"context"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/follow"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/operator"
)

// Pause holds a rollout and prints its state. An id of 0 selects the only open rollout.
func Pause(ctx context.Context, c *cli.Env, id uint64, reason string) error {
	return control(ctx, c, func(v *operator.Operator) (*node.RolloutView, error) { return v.Pause(ctx, id, reason) })
}

// Resume continues a held rollout and prints its state. An id of 0 selects the only open rollout.
func Resume(ctx context.Context, c *cli.Env, id uint64, o operator.ResumeOptions) error {
	return control(ctx, c, func(v *operator.Operator) (*node.RolloutView, error) { return v.Resume(ctx, id, o) })
}

// control connects, runs an operation on a rollout, and prints the rollout's state.
func control(ctx context.Context, c *cli.Env, operation func(*operator.Operator) (*node.RolloutView, error)) error {
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	r, err := operation(v)
	if err != nil {
		return err
	}
	return printState(c, r)
}

// printState prints the state of a rollout after a command has changed it.
func printState(c *cli.Env, r *node.RolloutView) error {
	return c.Result(follow.NewRolloutResult(r), func() {
		c.Print("%s", r.Text)
		switch {
		case r.StatusValue() == order.Held:
			c.Hint("to continue, run: starling rollout resume %d; to roll back, run: starling rollout rollback %[1]d", r.ID)
		case !r.Final:
			c.Hint("starling rollout watch %d", r.ID)
		}
	})
}
