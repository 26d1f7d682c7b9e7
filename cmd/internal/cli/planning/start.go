package planning

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/follow"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/operator"
)

// NoteFrozen warns, if updates are frozen, that no robot will install the release yet.
func NoteFrozen(c *cli.Env, v *operator.Operator) {
	if v.Status.Halted {
		c.Note("warning: updates are frozen (%s), so no robot will install the release until you run: starling freeze --clear", v.Status.Halt)
	}
}

// ConfirmAndStart calls the function draft to get a plan. It shows the plan, asks for confirmation,
// and starts the rollout.
func ConfirmAndStart(ctx context.Context, c *cli.Env, draft func(context.Context, *operator.Operator) (*Plan, error)) error {
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	p, err := draft(ctx, v)
	if err != nil {
		return err
	}
	NoteFrozen(c, v)
	r, err := Start(ctx, c, v, p.Draft, operator.StartOptions{Confirm: func() error {
		if c.Yes {
			for _, w := range p.risks(v) {
				c.Note("warning: %s", w)
			}
		} else if !c.JSON {
			Print(c, v, p)
		}
		return c.Confirm(fmt.Sprintf("Start the rollout of %s %s?", p.Plan.Component, p.Plan.Release.Version))
	}})
	if err != nil {
		return err
	}
	return c.Result(follow.NewRolloutResult(r), func() {
		c.Print("Rollout %d (%s %s): started", r.ID, r.Component, &r.Release)
		c.Hint("starling rollout watch %d", r.ID)
	})
}

// Start starts a drafted rollout. If another release must be rolled back first, it shows the
// progress of that rollback.
func Start(ctx context.Context, c *cli.Env, v *operator.Operator, p *operator.Draft, o operator.StartOptions) (*node.RolloutView, error) {
	o.AwaitRollback = func(ctx context.Context, id uint64) error {
		r, err := follow.Rollout(ctx, c, v.Client, id, nil)
		if err == nil {
			follow.HintMissing(c, r) // these robots get the new release when they can
		}
		return err
	}
	r, err := v.Start(ctx, p, o)
	if err == nil && v.Status.Rollout == nil && v.Status.Order.Generation > 1 && r.ID > 1 && !c.JSON {
		c.Note("The swarm was re-bootstrapped after the last rollout: that skips one rollout ID, which invalidates commands that were signed before it")
	}
	return r, err
}
