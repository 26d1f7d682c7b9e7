package robotcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// NewProgram returns "starling program".
func NewProgram(c *cli.Env) *cobra.Command {
	return cli.Group("program", "Stop this robot's program before you reach into the robot, and start it again",
		programAction(c, "stop", "Stop the program; it stays stopped until you start it, or switch the robot on anew",
			`Stop this robot's program, and return when nothing of it runs any more. It stays
stopped until "starling program start", or until the robot is switched on anew: no
update starts it, nor does a restart of its daemon. The swarm hears why.

Where a systemd unit runs the program, systemctl stop and start do the same.`),
		programAction(c, "start", "Start what was stopped",
			`Start this robot's program again after "starling program stop". What it then runs is
what the robot may run now: while it was stopped, it may have gone back to the release
before.`))
}

func programAction(c *cli.Env, action, short, long string) *cobra.Command {
	return &cobra.Command{
		Use:   action + " [COMPONENT]",
		Short: short,
		Long:  long,
		Example: "  starling program " + action + "\n  starling program " + action + " arm\n" +
			"  starling program " + action + " --addr unix:/var/lib/starling/api.sock",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			q := node.ProgramRequest{Action: action}
			if len(args) == 1 {
				q.Component = args[0]
			}
			return cli.Query(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (*node.ComponentView, error) {
				return cl.SetProgram(ctx, q)
			}, func(out *node.ComponentView) {
				switch {
				case action == "stop":
					c.Print("%s is stopped: nothing of it runs", out.Name)
					if out.Phase != "" { // a former component has no phase and cannot be started
						c.Hint("starling program start %s", out.Name)
					}
				case out.Running == nil:
					c.Print("%s may run, and has no release yet", out.Name)
				default:
					c.Print("%s is being started: %s", out.Name, out.Running)
					c.Hint("starling status")
				}
			})
		},
	}
}
