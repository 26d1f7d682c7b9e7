package rolloutcmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/follow"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

func rolloutSkip(c *cli.Env) *cobra.Command {
	var id uint64
	var reason string
	cmd := &cobra.Command{
		Use:   "skip ROBOT…",
		Short: "Continue a rollout without certain robots",
		Long: `Remove robots from a rollout in progress, for example while they are being
repaired. The rollout does not wait for them, and its health checks ignore them.
They install the release after the rollout has completed.

If a canary is skipped, another robot becomes a canary.`,
		Example: `  starling rollout skip r09
  starling rollout skip r09 r12 --id 3 --reason "in repair"
  starling rollout skip r09 --json`,
		Args: cobra.MinimumNArgs(1),
		RunE: cli.WithOperator(c, func(ctx context.Context, v *operator.Operator, args []string) error {
			r, err := v.FindRollout(ctx, id)
			if err != nil {
				return err
			}
			if r.Final {
				return problem.New(api.Refused, operator.NextStep(r), "nothing to skip: %s", r.Text)
			}
			set, err := robotsToSkip(v, args)
			if err != nil {
				return err
			}
			if err := v.AwaitQuorum(ctx); err != nil {
				return err
			}
			if err := intervene.Skip(ctx, c, v, r, set, reason); err != nil {
				return err
			}
			return c.Result(follow.NewRolloutResult(r), func() {
				c.Print("Rollout %d (%s %s): continuing without %s", r.ID, r.Component, &r.Release, strings.Join(args, ", "))
				c.Hint("starling rollout watch %d", r.ID)
			})
		}),
	}
	cmd.Flags().Uint64Var(&id, "id", 0, "ID of the rollout, if several are in progress")
	cmd.Flags().StringVar(&reason, "reason", "", "reason, recorded in the rollout's history")
	return cmd
}

// robotsToSkip resolves the arguments of skip, which are names or labels.
func robotsToSkip(v *operator.Operator, args []string) (member.Set, error) {
	sel, err := operator.ParseSelector(strings.Join(args, ","))
	if err != nil {
		return nil, problem.Usage("invalid robot selection: " + err.Error())
	}
	if sel.IsZero() {
		return nil, problem.Usage("no robots to skip: expected a label such as site=north, or robot names such as r03,r11")
	}
	return v.Swarm().Select("skip", sel)
}
