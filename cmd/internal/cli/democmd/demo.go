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
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/demo"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// NewDemo returns "starling demo".
func NewDemo(c *cli.Env) *cobra.Command {
	var o demo.Options
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a demo swarm on this machine, with rollouts and rollbacks",
		Long: `Run a complete swarm on this machine, using the production code. The operator's
node and each robot run as separate processes. The demo ships three releases:

  1.1    reaches all robots, although the demo kills the operator's node, a
         downloading robot and the leader during the rollout
  1.2    fails its health check on the canaries and is rolled back automatically
  1.2.1  is healthy but has a worse metric, so its rollout is held

To follow the demo in a browser, open the URL that is printed first.

At the end, the demo checks the results against the robots' own records. The
exit status is 0 only if all checks pass.`,
		Example: `  starling demo
  starling demo --robots 20 --json
  starling demo --keep`,
		Args:        cobra.NoArgs,
		Annotations: cli.Endless, // the demo has its own, longer timeout
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.JSON, o.Rules = c.JSON, c.PrometheusRules
			return demo.Run(cmd.Context(), o, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	cmd.Flags().IntVar(&o.Robots, "robots", 12, "number of robots, 6 to 40")
	cmd.Flags().BoolVar(&o.Keep, "keep", false, "leave the swarm running, and print how to ship your own program to it")
	cmd.Flags().BoolVar(&o.Prometheus, "prometheus", false, "write a Prometheus configuration that scrapes the swarm (implies --keep)")
	cmd.Flags().BoolVar(&o.Headless, "headless", false, "do not serve the web page")
	cmd.Flags().StringVar(&o.Record, "record", "", "record the demo to this `file`, for playback with \"starling ui FILE\"")
	cmd.Flags().StringVar(&o.Stop, "stop", "", "stop and delete the swarm that --keep left running in this `directory`")
	return cmd
}

// NewTry returns "starling try".
func NewTry() *cobra.Command {
	o := demo.TryOptions{}
	c := &cobra.Command{
		Use:   "try PATH",
		Short: "Test your program and an update in a temporary local swarm",
		Long: `Test the program in the directory PATH in a temporary swarm on this machine.

The command builds and signs a release, runs it on several local robots, and
then ships an update that contains the same program. Each robot has its own node
and directories. If the test fails, the last lines of the program's output are
shown.

All copies of the program share this machine. If only one copy keeps running in
two attempts, the program probably needs a fixed port, a device or a file lock.
The test then continues with one robot.

--delay and --loss emulate a poor network. The programs then run in an isolated
network, where they can reach only each other, at 10.99.1.2, 10.99.1.3, etc.

The temporary swarm is deleted afterwards. Your own swarms are not affected.`,
		Example: `  starling try ./app
  starling try ./install --run "ros2 launch nav nav.launch.py" --soak 1m
  starling try ./app --robots 4 --delay 300ms --loss 10%`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.Try(cmd.Context(), args[0], func(ctx context.Context) error { return checkProgram(ctx, &o, args[0]) }, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := c.Flags()
	f.IntVar(&o.Robots, "robots", 2, "number of robots, 1 to 20")
	f.StringVar(&o.Command, "run", "", "the `command` that starts the program (default: the file \"run\" in PATH)")
	f.BoolVar(&o.FollowLinks, "follow-links", false, "include the targets of symbolic links that point outside the directory")
	f.Var((*human.Flag)(&o.Delay), "delay", "one-way network delay between robots, up to 10s")
	f.StringVar(&o.Loss, "loss", "0%", "`percentage` of packets to drop, up to 50%")
	o.Soak = 5 * time.Second
	f.Var((*human.Flag)(&o.Soak), "soak", "how long the program must run before and after the update")
	cli.AliasFlags(c, map[string]string{"watch": "soak"})
	return c
}

// checkProgram rejects a directory that cannot be built into a release or has no program to run.
func checkProgram(ctx context.Context, o *demo.TryOptions, path string) error {
	run, err := releasebuild.SplitCommand(o.Command)
	if err != nil {
		return err
	}
	of := bundle.VariantSpec{Name: "all", Path: path, Driver: bundle.DefaultDriver, Run: run}
	if err := releasebuild.CheckDirectories(ctx, &bundle.Spec{Variants: []bundle.VariantSpec{of}, FollowLinks: o.FollowLinks}); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(path, "run")); len(run) == 0 && err != nil {
		return problem.New(api.Usage, "pass the start command with --run COMMAND; to check the directory, run: starling release check "+human.ShellQuote(path), `no start command: %s has no file named "run"`, path)
	}
	return nil
}
