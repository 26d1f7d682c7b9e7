package inspectcmd

import (
	"context"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/logtail"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// defaultLines is the default number of lines per log. A program's log and the daemon's together fill a
// tall terminal.
const defaultLines = 25

// NewLogs returns "starling logs".
func NewLogs(c *cli.Env) *cobra.Command {
	var follow bool
	var q node.LogsRequest
	cmd := &cobra.Command{
		Use:   "logs [NODE]",
		Short: "Show the logs of a robot's programs and its Starling daemon",
		Long: `Show the last lines of the logs of a robot's programs and its Starling daemon.
Without NODE, show the logs of this machine.

Logs may contain secrets. Only an operator's laptop may read the logs of another
node. On the machine itself, only root and the node's user may read them.

Colors are removed, other control characters are escaped, and lines are
truncated at 2 KiB. With --follow, the output continues after a log rotation, a
restart of the robot or a lost connection, and skipped lines are marked.

To download complete logs, use "starling preserve".`,
		Example: `  starling logs r07
  starling logs r07 -f --program
  starling logs --daemon -n 500`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Endless,
		RunE: c.WithClient(func(ctx context.Context, cl *api.Client, args []string) error {
			if len(args) > 0 {
				q.Node = args[0]
			}
			return logtail.New(c, cl, q).Run(ctx, follow)
		}),
	}
	f := cmd.Flags()
	f.BoolVarP(&follow, "follow", "f", false, "keep printing new lines until Ctrl-C or --timeout")
	f.IntVarP(&q.Lines, "lines", "n", defaultLines, "number of lines to show from the end of each log (at most 10000)")
	f.StringVar(&q.Component, "component", "", "show only the log of this component")
	f.BoolVar(&q.Program, "program", false, "show only the output of programs")
	f.BoolVar(&q.Daemon, "daemon", false, "show only the log of the Starling daemon")
	return cmd
}
