package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/operator"
)

func (c *cli) rolloutStart() *cobra.Command {
	k := &planFlags{}
	var file string
	cmd := &cobra.Command{
		Use:   "start [RELEASE | --plan FILE]",
		Short: "Start a rollout, after showing its plan and asking",
		Long: `Sign a plan for RELEASE, or take the one that rollout plan -o wrote, and start it.
Without --yes the plan is shown first, and you are asked. From then on the swarm
carries it through by itself, also when this laptop is gone.`,
		Example: `  starling rollout start 1.5.0
  starling rollout start 1.5.0 --canary 10% --watch 30m --yes
  starling rollout start --plan may.plan`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if isPlanFile(file) {
				k.file, file = file, ""
			}
			if (len(args) == 1) == (file != "") {
				return usageError(errPlanArgs.Error())
			}
			c.openAhead(trust.RoleOperator)
			return c.startRollout(cmd.Context(), func(ctx context.Context, v *operator.Operator) (*shownPlan, error) {
				if file == "" {
					return c.draft(ctx, v, args[0], k)
				}
				data, err := bounded.ReadFile(file, "a signed plan", maxSignedBytes)
				if err != nil {
					return nil, fmt.Errorf("read the plan: %w", err)
				}
				return c.openPlan(ctx, v, file, data, k)
			})
		},
	}
	k.flags(cmd)
	cmd.Flags().StringVar(&file, "plan", "", "a signed plan, from rollout plan -o `FILE`; or with a RELEASE a FILE.yaml with flags of the plan")
	return cmd
}

// noteFrozen says, before a person signs for a release, that no robot takes it while updates are frozen.
func (c *cli) noteFrozen(v *operator.Operator) {
	if v.Status.Halted {
		c.note("updates are frozen: %s; robots switch to it when starling freeze --clear has ended that", v.Status.Halt)
	}
}

// A rolloutDoc is one rollout as a document.
type rolloutDoc struct {
	Schema string `json:"schema"`
	*node.RolloutView
}

func schemaed(r *node.RolloutView) rolloutDoc { return rolloutDoc{"starling.rollout/v1", r} }

// startRollout shows the plan that draft returns, asks for confirmation, and starts the rollout.
func (c *cli) startRollout(ctx context.Context, draft func(context.Context, *operator.Operator) (*shownPlan, error)) error {
	v, err := c.look(ctx)
	if err != nil {
		return err
	}
	defer v.Client.Close()
	p, err := draft(ctx, v)
	if err != nil {
		return err
	}
	c.noteFrozen(v)
	r, err := c.start(ctx, v, p.Draft, operator.StartOptions{Confirm: func() error {
		if c.yes {
			for _, w := range p.allWarnings(v) {
				c.note("warning: %s", w)
			}
		} else if !c.json {
			c.sayPlan(v, p)
		}
		return c.confirm(fmt.Sprintf("Start the rollout of %s %s?", p.Plan.Component, p.Plan.Release.Version))
	}})
	if err != nil {
		return err
	}
	return c.answer(schemaed(r), func() {
		c.say("rollout %d of %s %s has started", r.ID, r.Component, &r.Release)
		c.next("starling rollout watch %d", r.ID)
	})
}

// start starts a drafted rollout. It shows the progress of a rollback that must come first.
func (c *cli) start(ctx context.Context, v *operator.Operator, p *operator.Draft, o operator.StartOptions) (*node.RolloutView, error) {
	o.AwaitRollback = func(ctx context.Context, id uint64) error {
		r, err := c.follow(ctx, v.Client, id, nil)
		if err == nil {
			c.sayMissing(r) // these robots get the new release when they can
		}
		return err
	}
	r, err := v.Start(ctx, p, o)
	if err == nil && v.Status.Rollout == nil && v.Status.Order.Generation > 1 && !c.json {
		c.note("the swarm has started anew since the last rollout: %s", skipsNumbers)
	}
	return r, err
}

// skipsNumbers explains the gaps between the numbers of rollouts.
const skipsNumbers = "each new start skips a number, so that no command from before it counts after it"
