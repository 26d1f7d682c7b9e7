package swarmcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node/api"
)

// NewBegin returns "starling begin".
func NewBegin(c *cli.Env) *cobra.Command {
	var voters int
	var after uint32
	var renew bool
	cmd := &cobra.Command{
		Use:   "begin",
		Short: "Start a swarm of fewer than four robots",
		Long: `Start the swarm with fewer than four robots. Four is usual: they decide for the others,
three of them must be on, and one may fail or lie. With 1 or 2 deciding robots all must be
on, and none may lie. The operator's node is one of them while robots are missing. More
robots join them by themselves later.

With --after, start the swarm anew with the robots that are here: when too many deciding
robots are gone for good, or a part of the swarm has moved away. starling status shows the
number of the last start. What was decided stays; a rollout under way is over. Robots that
hear of the new start take no more orders from before it, so be sure that the old deciding
robots do not come back to another half.

With --renew, start it anew with the same deciding robots, when starling status asks for
it: 128 times another robot can become one of them, and machines that were revoked keep
their places until the next start. Nothing else changes.`,
		Example: `  starling begin --deciding 1
  starling begin --deciding 4 --after 1
  starling begin --renew`,
		Args: cobra.NoArgs,
		RunE: c.WithClient(func(cmd *cobra.Command, cl *api.Client, _ []string) error {
			var out *api.Outcome
			var err error
			if renew {
				out, err = cl.Renew(cmd.Context())
			} else if after > 0 {
				if err := confirmNeedlessRebootstrap(cmd.Context(), c, cl); err != nil {
					return err
				}
				out, err = cl.BeginAnew(cmd.Context(), after, voters)
			} else {
				out, err = cl.Begin(cmd.Context(), voters)
			}
			if err != nil {
				return err
			}
			return c.Result(out, func() { c.Print("%s", out.Text); c.Hint("starling status") })
		}),
	}
	cmd.Flags().IntVar(&voters, "deciding", 3, "how many robots decide for the swarm, 1 to 7")
	cmd.Flags().Uint32Var(&after, "after", 0, "start the swarm anew, after its start with this `number`")
	cmd.Flags().BoolVar(&renew, "renew", false, "start the swarm anew with the same deciding robots")
	cmd.MarkFlagsMutuallyExclusive("renew", "after")
	cmd.MarkFlagsMutuallyExclusive("renew", "deciding")
	cli.AliasFlags(cmd, map[string]string{"voters": "deciding"})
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
	return c.Confirm(s.Quorum.Text + ", so nothing needs a new start. Start the swarm anew all the same, and end a rollout that is under way?")
}
