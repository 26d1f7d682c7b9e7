package rolloutcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/watchcmd"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

func rolloutStart(c *cli.Env) *cobra.Command {
	k := &planflags.Flags{}
	var file string
	cmd := &cobra.Command{
		Use:   "start [RELEASE | --plan FILE]",
		Short: "Show the plan for a release and start its rollout",
		Long: `Sign a plan for RELEASE and start the rollout, or start a signed plan from
"rollout plan -o". Without --yes, the command first shows the plan and asks for
confirmation. The swarm then completes the rollout by itself, even if this laptop
goes offline.

If RELEASE is already active, --only retries it on the selected robots that do
not run it, like "starling node retry --detach".`,
		Example: `  starling rollout start 1.5.0
  starling rollout start 1.5.0 --canary 10% --soak 30m --yes
  starling rollout start --plan may.plan`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if planflags.IsFile(file) {
				k.File, file = file, ""
			}
			if (len(args) == 1) == (file != "") {
				return problem.Usage("specify either a RELEASE, or a signed plan with --plan FILE")
			}
			if h, err := c.Home(); err == nil {
				c.Keys().OpenAhead(h, trust.RoleOperator)
			}
			return ConfirmAndStart(cmd.Context(), c, func(ctx context.Context, v *operator.Operator) (*Plan, error) {
				if file == "" {
					p, err := DraftVersion(ctx, c, v, args[0], k)
					if problem.HasCode(err, api.Refused) {
						err = retryActive(ctx, c, v, args[0], k, err)
					}
					return p, err
				}
				data, err := bounded.ReadFile(file, "a signed plan", cli.MaxSignedBytes)
				if err != nil {
					return nil, fmt.Errorf("read the plan: %w", err)
				}
				return OpenPlan(ctx, c, v, file, data, k)
			})
		},
	}
	k.Define(cmd)
	cmd.Flags().StringVar(&file, "plan", "", "start the signed plan in `FILE` (from rollout plan -o); with a RELEASE, read plan flags from a .yaml file")
	return cmd
}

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
	defer v.Client.Close()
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
			PrintPlan(c, v, p)
		}
		return c.Confirm(fmt.Sprintf("Start the rollout of %s %s?", p.Plan.Component, p.Plan.Release.Version))
	}})
	if err != nil {
		return err
	}
	return c.Result(watchcmd.NewRolloutResult(r), func() {
		c.Print("Rollout %d (%s %s): started", r.ID, r.Component, &r.Release)
		c.Hint("starling rollout watch %d", r.ID)
	})
}

// Start starts a drafted rollout. If another release must be rolled back first, it shows the
// progress of that rollback.
func Start(ctx context.Context, c *cli.Env, v *operator.Operator, p *operator.Draft, o operator.StartOptions) (*node.RolloutView, error) {
	o.AwaitRollback = func(ctx context.Context, id uint64) error {
		r, err := watchcmd.Follow(ctx, c, v.Client, id, nil)
		if err == nil {
			watchcmd.HintMissing(c, r) // these robots get the new release when they can
		}
		return err
	}
	r, err := v.Start(ctx, p, o)
	if err == nil && v.Status.Rollout == nil && v.Status.Order.Generation > 1 && r.ID > 1 && !c.JSON {
		c.Note("The swarm was re-bootstrapped after the last rollout: that skips one rollout ID, which invalidates commands that were signed before it")
	}
	return r, err
}
