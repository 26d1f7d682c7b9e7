package swarmcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// NewBootstrap returns "starling bootstrap".
func NewBootstrap(c *cli.Env) *cobra.Command {
	var voters int
	var after uint32
	var renew bool
	var cmd *cobra.Command
	cmd = &cobra.Command{
		Use:     "bootstrap",
		Aliases: []string{"begin"},
		Short:   "Bootstrap a swarm of fewer than four robots, or re-bootstrap",
		Long: `Bootstrap the swarm: choose its first voters, the members that agree on
rollouts. A swarm bootstraps automatically once four robots have joined. Use
this command if you have fewer robots. If robots are rarely switched on
together, run "starling voters set laptop" instead.

With 4 voters the quorum is 3, and one voter may fail or be compromised. With 1
or 2 voters, all must be online and none may be compromised. The operator's node
is a voter while there are too few robots. Robots that join later become voters
automatically.

With --after, re-bootstrap the swarm with the robots that are online. Do this if
too many voters are permanently lost, or if a part of the swarm has moved away.
"starling status -v" shows the current generation. Earlier decisions are kept,
but a rollout in progress ends. Robots that learn of the new generation ignore
the old voters, so make sure that those voters do not resume elsewhere.

With --renew, re-bootstrap with the same voters when "starling status"
recommends it. A generation limits the changes of voters, and revoked members
stay in the member list until the next generation. Nothing else changes.`,
		Example: `  starling bootstrap --voters 1
  starling bootstrap --voters 4 --after 1
  starling bootstrap --renew`,
		Args: cobra.NoArgs,
		RunE: c.WithClient(func(ctx context.Context, cl *api.Client, _ []string) error {
			var out *api.Outcome
			var err error
			if renew {
				out, err = cl.Renew(ctx)
			} else if after > 0 {
				if err := confirmNeedlessRebootstrap(ctx, c, cl); err != nil {
					return err
				}
				out, err = cl.BeginAnew(ctx, after, voters)
			} else {
				out, err = begin(ctx, cl, voters, cmd.Flags().Changed("voters"))
			}
			if err != nil {
				return err
			}
			return c.Result(out, func() { c.Print("%s", out.Text); c.Hint("starling status") })
		}),
	}
	cmd.Flags().IntVar(&voters, "voters", 3, "`number` of voters, 1 to 7; a swarm of one robot gets one voter unless you set this")
	cmd.Flags().Uint32Var(&after, "after", 0, "re-bootstrap the swarm, replacing the `generation` with this number")
	cmd.Flags().BoolVar(&renew, "renew", false, "re-bootstrap the swarm with the same voters")
	cmd.MarkFlagsMutuallyExclusive("renew", "after")
	cmd.MarkFlagsMutuallyExclusive("renew", "voters")
	cli.AliasFlags(cmd, map[string]string{"deciding": "voters"})
	return cmd
}

// confirmNeedlessRebootstrap asks for confirmation before an unnecessary re-bootstrap, which would
// end any running rollout. A re-bootstrap is unnecessary if the swarm still has a quorum and no
// alarm. The function prompts only on a terminal.
func confirmNeedlessRebootstrap(ctx context.Context, c *cli.Env, cl *api.Client) error {
	if _, ok := c.Terminal(); !ok {
		return nil
	}
	s, err := cl.Status(ctx)
	if err != nil {
		return err
	}
	if !s.Quorum.OK || s.Alarm != "" {
		return nil
	}
	return c.Confirm("The swarm has a quorum and does not need a re-bootstrap. Re-bootstrap anyway, and end any rollout in progress?")
}

// begin bootstraps the first generation. Unless the number of voters was given, a single robot becomes
// the only voter, because the default number cannot be reached with it and the operator's node.
func begin(ctx context.Context, cl *api.Client, voters int, given bool) (*api.Outcome, error) {
	if !given {
		all, err := cl.Nodes(ctx)
		if err != nil {
			return nil, err
		}
		if lists.Count(all.Nodes, func(n node.NodeView) bool { return !n.Revoked && n.RoleValue() != member.Operator }) == 1 {
			voters = 1
		}
	}
	return cl.Begin(ctx, voters)
}
