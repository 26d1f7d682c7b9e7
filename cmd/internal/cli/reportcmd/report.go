package reportcmd

import (
	"context"
	"fmt"
	"math"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/cosign"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

func reportSubmit(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "submit FILE",
		Short: "Submit a signed simulation or bench test result",
		Long: `Submit the signed result of a simulation or a bench test, for example from
"netsim rehearse" or from a test bench that has its own signing key. The rollout
that waits for the result continues if the test passed, and is held otherwise.

This command needs no key. If the swarm requires several signatures on a result,
the command writes a draft for "starling key cosign".`,
		Example: `  starling report submit sim.report
  starling report submit bench.report --json
  starling report submit /media/usb/bench-2.report`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return submitReport(cmd.Context(), c, args[0]) },
	}
}

func submitReport(ctx context.Context, c *cli.Env, path string) error {
	data, err := bounded.ReadFile(path, "a signed test result", cli.MaxSignedBytes)
	if err != nil {
		return fmt.Errorf("read the test result: %w", err)
	}
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	if err := cosign.CheckReport(v, data, cosign.UnusedName(path)); err != nil {
		return err
	}
	return cosign.SubmitReport(ctx, c, v, data, path)
}

// NewReport returns "starling report".
func NewReport(c *cli.Env) *cobra.Command {
	return cli.Group("report", "Sign and submit simulation and bench test results", reportSign(c), reportSubmit(c))
}

// reportOptions are the flags of report sign.
type reportOptions struct {
	stage, by, summary, component string
	runs, failed                  uint32
}

func reportSign(c *cli.Env) *cobra.Command {
	var o reportOptions
	cmd := &cobra.Command{
		Use:   "sign RELEASE",
		Short: "Sign and submit a simulation or bench test result",
		Long: `Sign the result of a simulation or a bench test of RELEASE, and submit it to the
swarm. The rollout that waits for the result continues if no run failed, and is
held otherwise.

If the swarm requires several signatures on a result, the command writes a draft
for "starling key cosign".`,
		Example: `  starling report sign 1.5.0 --stage sim --by gazebo --runs 200
  starling report sign 1.5.0 --stage bench --by bench-2 --runs 12
  starling report sign 1.5.0 --stage sim --by gazebo --runs 200 --failed 3 --summary "drifts"`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return runReport(cmd.Context(), c, args[0], &o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.stage, "stage", "sim", "kind of test: sim or bench")
	f.StringVar(&o.by, "by", "", "name of the tool or test bench, at most 64 bytes (required)")
	f.Uint32Var(&o.runs, "runs", 1, "number of test runs")
	f.Uint32Var(&o.failed, "failed", 0, "number of failed runs; any failure holds the rollout")
	f.StringVar(&o.summary, "summary", "", "description of the result, at most 1000 bytes")
	f.StringVar(&o.component, "component", manifest.DefaultComponent, "component that the release belongs to")
	return cmd
}

func runReport(ctx context.Context, c *cli.Env, name string, o *reportOptions) error {
	stage, ok := map[string]order.Stage{"sim": order.Sim, "bench": order.HIL, "hil": order.HIL}[o.stage]
	if !ok || o.by == "" || len(o.by) > 64 || o.runs == 0 || o.failed > o.runs || o.runs == math.MaxUint32 {
		return problem.Usage("invalid flags: expected --stage sim or bench, --by NAME of at most 64 bytes, --runs of at least 1, and --failed no higher than --runs")
	}
	if len(o.summary) > 1000 {
		return problem.Usage(fmt.Sprintf("--summary is too long: %d bytes, the limit is 1000", len(o.summary)))
	}
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	l, err := v.FindRelease(cli.SplitRelease(name, o.component))
	if err != nil {
		return err
	}
	key, err := cli.OperatorKey(c)
	if err != nil {
		return err
	}
	out, err := cosign.SignAndSubmitReport(ctx, v, key, rollout.Report{Stage: stage, Release: l.Ref.Digest, Passed: o.failed == 0, By: o.by, Runs: o.runs, Failed: o.failed, Summary: o.summary})
	if err != nil {
		return err
	}
	return c.Result(out, func() { c.Print("%s", out.Text); c.Hint("starling rollout explain") })
}
