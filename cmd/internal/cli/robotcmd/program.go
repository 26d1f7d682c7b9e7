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
	return cli.Group("program", "Stop or start this robot's program, such as for maintenance",
		programAction(c, "stop", "Stop the program until you start it or the robot reboots",
			`Stop this robot's program, and wait until all its processes have exited. The
program stays stopped until you run "starling program start" or the robot
reboots. Neither an update nor a restart of the node starts it. The robot
reports to the swarm that the program was stopped manually.

If a systemd unit runs the program, "systemctl stop" and "systemctl start" have
the same effect.`),
		programAction(c, "start", "Start the program after it was stopped",
			`Start this robot's program after "starling program stop". A different release
may start, because the robot may have rolled back while the program was stopped.`))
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
					c.Print("%s is stopped: all its processes have exited", out.Name)
					if out.Phase != "" { // a former component has no phase and cannot be started
						c.Hint("starling program start %s", out.Name)
					}
				case out.Running == nil:
					c.Print("%s is allowed to run, but no release is installed yet", out.Name)
				default:
					c.Print("starting %s %s", out.Name, out.Running)
					c.Hint("starling status")
				}
			})
		},
	}
}
