package democmd

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasecmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/uicmd"
	"github.com/starling-swarm/starling/cmd/internal/demo"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// NewDemo returns "starling demo".
func NewDemo(c *cli.Env) *cobra.Command {
	var o demo.Options
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a whole swarm on this machine: a good release goes out, a bad one is taken back",
		Long: `Run a whole swarm on this machine, with the production code: an operator's node
and robots of two models, each a process of its own with its own directory, key
and ports. Release 1.1 is shipped while the operator's node, a downloading robot
and the leader are killed; release 1.2 fails its health probe and is taken back;
release 1.2.1 is healthy, and is held because a metric of it is worse.
The demo ends with a summary from the robots' own records, and exits 0 only if
every fact in it held. Meanwhile a page shows the swarm, at the address that it
prints first.`,
		Example: `  starling demo
  starling demo --robots 20 --json
  starling demo --keep`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.JSON, o.Rules, o.HistoryBytes = c.JSON, c.PrometheusRules, uicmd.LiveHistoryBytes
			return demo.Run(cmd.Context(), o, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	cmd.Flags().IntVar(&o.Robots, "robots", 12, "how many robots, 6 to 40")
	cmd.Flags().BoolVar(&o.Keep, "keep", false, "leave the swarm up, and print how to ship a directory of yours to it")
	cmd.Flags().BoolVar(&o.Prometheus, "prometheus", false, "as --keep, and leave a configuration with which Prometheus scrapes the swarm")
	cmd.Flags().BoolVar(&o.Headless, "headless", false, "serve no page")
	cmd.Flags().StringVar(&o.Record, "record", "", "also write what the page shows to this `file`, for starling ui FILE")
	cmd.Flags().StringVar(&o.Stop, "stop", "", "end a swarm that --keep left in this `directory`")
	return cmd
}

// NewTry returns "starling try".
func NewTry() *cobra.Command {
	o := demo.TryOptions{}
	c := &cobra.Command{
		Use:   "try PATH",
		Short: "Run a directory's program on this machine as robots would, with an update in the middle",
		Long: `Run the program of a directory on this machine as robots would: several at once, each
started by a node of its own with its own folders, as a release that was built, signed and
fetched. Then an update with the same program goes out. What became of each program is
told at the end, with its last words.

The copies share this machine. If only one of them keeps running, twice in a row, the program
probably needs a fixed port, a device or a lock file. The test then continues with one robot.

With --delay or --loss the robots' links are bad. The programs then run in a network of their
own, where they reach each other at 10.99.1.2, 10.99.1.3 and so on, and nothing else.

Nothing is left behind, and no swarm of yours is touched.`,
		Example: `  starling try ./app
  starling try ./install --run "ros2 launch nav nav.launch.py" --watch 1m
  starling try ./app --robots 4 --delay 300ms --loss 10%`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.Try(cmd.Context(), args[0], func(ctx context.Context) error { return checkProgram(ctx, &o, args[0]) }, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := c.Flags()
	f.IntVar(&o.Robots, "robots", 2, "how many robots, 1 to 20")
	f.StringVar(&o.Command, "run", "", "the `command` that starts the program (default the file run in the directory)")
	f.BoolVar(&o.FollowLinks, "follow-links", false, "what links out of the directory lead to goes into the image, as with starling release build")
	f.Var((*human.Flag)(&o.Delay), "delay", "how long packets take from one robot to another")
	f.StringVar(&o.Loss, "loss", "0%", "the `share` of the packets that are lost")
	o.Watch = 5 * time.Second
	f.Var((*human.Flag)(&o.Watch), "watch", "how long each program must run before the update, and after it")
	return c
}

// checkProgram rejects a directory that cannot be built into a release or has no program to run.
func checkProgram(ctx context.Context, o *demo.TryOptions, path string) error {
	run, err := releasecmd.SplitCommand(o.Command)
	if err != nil {
		return err
	}
	of := bundle.VariantSpec{Name: "all", Path: path, Driver: bundle.DefaultDriver, Run: run}
	if err := releasecmd.CheckDirectories(ctx, &bundle.Spec{Variants: []bundle.VariantSpec{of}, FollowLinks: o.FollowLinks}); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(path, "run")); len(run) == 0 && err != nil {
		return problem.New(api.Usage, "--run COMMAND names it; starling release check "+human.ShellQuote(path)+" says more", "%s has no file run, and no command was named", path)
	}
	return nil
}
