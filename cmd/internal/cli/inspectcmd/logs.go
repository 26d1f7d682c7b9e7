package inspectcmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/logtail"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// defaultLines is the default number of lines per log. A program's log and the daemon's together fill a
// tall terminal.
const defaultLines = 25

// NewLogs returns "starling logs".
func NewLogs(c *cli.Env) *cobra.Command {
	var follow bool
	var q node.LogsRequest
	cmd := &cobra.Command{
		Use:   "logs [NODE...]",
		Short: "Show the logs of a robot's programs and its Starling daemon",
		Long: `Show the last lines of the logs of a robot's programs and its Starling daemon.
Without NODE, show the logs of this machine. With several robots, or a label such
as site=north, each line starts with the name of its robot.

Logs may contain secrets. Only an operator's laptop may read the logs of another
node. On the machine itself, only root and the node's user may read them.

Colors are removed, other control characters are escaped, and lines are
truncated at 2 KiB. With --follow, the output continues after a log rotation, a
restart of the robot or a lost connection, and skipped lines are marked.

To download complete logs, use "starling preserve".`,
		Example: `  starling logs r07
  starling logs r07 r08 -f --program
  starling logs --daemon -n 500`,
		Args:        cobra.ArbitraryArgs,
		Annotations: cli.Endless,
		RunE: c.WithClient(func(ctx context.Context, cl *api.Client, args []string) error {
			names, err := selectMembers(ctx, cl, args)
			if err != nil {
				return err
			}
			if len(names) > 1 {
				return logtail.RunSeveral(ctx, c, cl, q, names, follow)
			} else if len(names) == 1 {
				q.Node = names[0]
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

// selectMembers returns the distinct members that the arguments name. Each is what --only accepts.
func selectMembers(ctx context.Context, cl *api.Client, args []string) (names []string, err error) {
	for _, arg := range args {
		if !strings.ContainsAny(arg, ",=") {
			names = lists.AppendNew(names, arg)
			continue
		}
		s, err := operator.ParseSelector(arg)
		if err != nil {
			return nil, problem.Usage("invalid argument " + err.Error())
		}
		if len(s.Labels) > 0 {
			v, err := operator.Connect(ctx, cl, nil)
			if err != nil {
				return nil, err
			}
			set, err := v.Swarm().Select("NODE", s)
			if err != nil {
				return nil, err
			}
			s.Names = v.Roster.Names(set)
		}
		for _, name := range s.Names {
			names = lists.AppendNew(names, name)
		}
	}
	return names, nil
}
