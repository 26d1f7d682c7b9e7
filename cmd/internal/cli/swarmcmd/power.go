package swarmcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

const intermittent, continuous = "intermittent", "continuous"

func swarmPower(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "power [intermittent|continuous]",
		Short: "Show or declare whether the robots' power is cut routinely",
		Long: `Show or declare whether the robots' power is cut routinely.

With intermittent power, a robot that is offline raises no alert. If a robot
goes offline during its trial, the rollout waits until the robot returns.

With continuous power, the default, a robot that goes offline without a clean
shutdown raises an alert, and fails its trial.

Power is always intermittent while only laptops are voters. The choice needs no
quorum, and lasts until it is changed. See the guide "Fleets that are mostly
off" in the manual.`,
		Example: `  starling swarm power
  starling swarm power intermittent
  starling swarm power continuous --json`,
		Args:      cobra.MaximumNArgs(1),
		ValidArgs: []string{intermittent, continuous},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && args[0] != intermittent && args[0] != continuous {
				return problem.New(api.Usage, "starling swarm power --help", "invalid power mode %q: expected intermittent or continuous", args[0])
			}
			return cli.Query(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (*api.Outcome, error) {
				return power(ctx, c, cl, args)
			}, func(out *api.Outcome) { c.Print("%s", out.Text) })
		},
	}
}

// power applies the mode in args, if there is one, and describes the mode that is in effect.
func power(ctx context.Context, c *cli.Env, cl *api.Client, args []string) (*api.Outcome, error) {
	if len(args) == 1 {
		if _, err := cl.SetIntermittentPower(ctx, args[0] == intermittent); err != nil {
			return nil, err
		}
	}
	s, err := cl.Status(ctx)
	switch {
	case err != nil:
		return nil, err
	case !s.Joined:
		return nil, node.ErrNotReady
	case !s.IntermittentPower:
		return &api.Outcome{Schema: api.DoneSchema, Text: "power is continuous: a robot that loses power raises an alert, and fails its trial"}, nil
	case len(args) == 1 && args[0] == continuous:
		c.Note("warning: power stays intermittent while only laptops are voters; see: starling voters")
	}
	text := "power is intermittent: a robot that is offline raises no alert"
	if s.Order != nil && s.Order.Level < rollout.IntermittentLevel {
		c.Note("warning: a power cut still fails a trial until the swarm has feature level %d; see: starling swarm upgrade", rollout.IntermittentLevel)
	} else {
		text += ", and does not fail its trial"
	}
	return &api.Outcome{Schema: api.DoneSchema, Text: text}, nil
}
