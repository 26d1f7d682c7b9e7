package nodecmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// nodeRetry returns "starling node retry".
func nodeRetry(c *cli.Env) *cobra.Command {
	var component string
	var detach bool
	cmd := &cobra.Command{
		Use:   "retry [ROBOT…]",
		Short: "Retry a release on robots that have rolled it back",
		Long: `Retry a release on robots where it failed for a local reason, such as a loose
cable, or where it was rolled back by hand. Repair the robot first. The command
retries the active release, or the release of a completed rollout with --only
that included the robot.

The retry is a normal update with a full trial. It waits for the robot's update
lock and for the voters' permission. It is refused while updates are frozen, for
a pinned robot, and for a release that is blocked or still rolling out. The
command waits for the result.

If files of a robot's installed release are modified or damaged, the command
restores them and restarts the program.

Run it on an operator's laptop, or without ROBOT on the robot itself.`,
		Example: `  starling node retry r07
  starling node retry r07 r11 --component maps
  sudo starling node retry`,
		Annotations: cli.Endless,
		RunE: c.WithClient(func(ctx context.Context, cl *api.Client, robots []string) error {
			if slices.Contains(robots, "") {
				return problem.Usage("the name of a robot is empty")
			}
			if len(robots) == 0 {
				s, err := cl.Status(ctx)
				if err != nil {
					return err
				}
				if len(s.Here) == 0 {
					return problem.New(api.Usage, "starling node retry ROBOT", "no robot is specified, and this machine runs no program")
				}
				if !s.Joined {
					return node.ErrNotReady
				}
				robots = []string{string(s.Self.ID)}
			}
			return intervene.Retry(ctx, c, cl, robots, component, detach)
		}),
	}
	cmd.Flags().StringVar(&component, "component", "", "retry only this component (default all that have failed)")
	cmd.Flags().BoolVar(&detach, "detach", false, "do not wait for the trial")
	return cmd
}
