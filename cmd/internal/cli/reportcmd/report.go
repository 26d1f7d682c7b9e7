package reportcmd

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"math"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/cosign"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

func reportSubmit(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "submit FILE",
		Short: "Bring a result that is signed already to the swarm",
		Long: `Bring the signed result of a simulation or of a bench test to the swarm: that of netsim
rehearse, or of a bench that has a key of its own for it. The rollout that waits for it goes
on if it is good, and is held otherwise. No key is needed here. Where several must sign a
result, it writes a draft for starling key cosign.`,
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
		return fmt.Errorf("read the result: %w", err)
	}
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	defer v.Client.Close()
	if err := cosign.CheckReport(v, data, cosign.UnusedName(path)); err != nil {
		return err
	}
	return Submit(ctx, c, v, data, path)
}

// Submit sends a signed test result to the voters, and prints the outcome. path is the file from
// which data was read.
func Submit(ctx context.Context, c *cli.Env, v *operator.Operator, data []byte, path string) error {
	r, _, err := rollout.OpenReport(data, envelope.TrustScope(v.Trust.Root()), v.Trust.Roles().Report)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	c.Note("%s result by %s on %s: %d of %d runs failed; %s", viewmodel.StageName(r.Stage.String(), 0), r.By, r.Release.Short(), r.Failed, r.Runs, r.Summary)
	if err := checkAwaited(ctx, v, r, path); err != nil {
		return err
	}
	out, err := v.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindReport, Report: data})
	if err != nil {
		return err
	}
	return c.Result(out, func() { c.Print("%s", out.Text); c.Hint("starling rollout explain") })
}

// checkAwaited returns an error if no rollout is waiting for the test result rep. The voters make
// the same check, but the error from checkAwaited shows release names instead of digests.
func checkAwaited(ctx context.Context, v *operator.Operator, rep *rollout.Report, path string) error {
	about := rep.Release.Short()
	for _, l := range v.Trust.Releases() {
		if l.Ref.Digest == rep.Release {
			about = fmt.Sprintf("%s %s", l.Component, l.Ref)
		}
	}
	r, err := v.FindRollout(ctx, 0)
	switch {
	case err != nil:
		return err
	case r.Final:
		return problem.New(api.Refused, "starling rollout start", "%s is about %s, and no rollout waits for a result: the last, %d of %s %s, is %s", path, about, r.ID, r.Component, &r.Release, r.Status)
	case r.Release.Digest != rep.Release:
		return problem.New(api.Refused, fmt.Sprintf("bring a result about %s %s", r.Component, r.Release.Version),
			"%s is about %s, and rollout %d is of %s %s (%s)", path, about, r.ID, r.Component, &r.Release, r.Release.Digest.Short())
	}
	return nil
}

// NewReport returns "starling report".
func NewReport(c *cli.Env) *cobra.Command {
	return cli.Group("report", "Sign the result of a simulation or a bench test, and bring it to the swarm", reportSign(c), reportSubmit(c))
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
		Short: "Sign the result of a simulation or a bench test",
		Long: `Sign the result of a simulation or a bench test of RELEASE, and bring it to the swarm.
The rollout that waits for it goes on if no run failed, and is held otherwise. Where several
must sign a result, it writes a draft for starling key cosign.`,
		Example: `  starling report sign 1.5.0 --stage sim --by gazebo --runs 200
  starling report sign 1.5.0 --stage bench --by bench-2 --runs 12
  starling report sign 1.5.0 --stage sim --by gazebo --runs 200 --failed 3 --summary "drifts"`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return runReport(cmd.Context(), c, args[0], &o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.stage, "stage", "sim", "sim or bench")
	f.StringVar(&o.by, "by", "", "which tool or bench, at most 64 bytes")
	f.Uint32Var(&o.runs, "runs", 1, "how many runs")
	f.Uint32Var(&o.failed, "failed", 0, "how many of them failed; any holds the rollout")
	f.StringVar(&o.summary, "summary", "", "for people")
	f.StringVar(&o.component, "component", manifest.DefaultComponent, "which part of the robots' software")
	return cmd
}

func runReport(ctx context.Context, c *cli.Env, name string, o *reportOptions) error {
	stage, ok := map[string]order.Stage{"sim": order.Sim, "bench": order.HIL, "hil": order.HIL}[o.stage]
	if !ok || o.by == "" || len(o.by) > 64 || o.runs == 0 || o.failed > o.runs || o.runs == math.MaxUint32 {
		return problem.Usage("want --stage sim or bench, --by NAME of at most 64 bytes, and no more --failed than --runs")
	}
	if len(o.summary) > 1000 {
		return problem.Usage(fmt.Sprintf("--summary has %d bytes, the limit is 1000", len(o.summary)))
	}
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	defer v.Client.Close()
	l, err := v.FindRelease(cli.SplitRelease(name, o.component))
	if err != nil {
		return err
	}
	h, err := c.Home()
	if err != nil {
		return err
	}
	key, err := c.Keys().Open(h, trust.RoleOperator)
	if err != nil {
		return err
	}
	out, err := SignAndSubmit(ctx, c, v, key, rollout.Report{Stage: stage, Release: l.Ref.Digest, Passed: o.failed == 0, By: o.by, Runs: o.runs, Failed: o.failed, Summary: o.summary})
	if err != nil {
		return err
	}
	return c.Result(out, func() { c.Print("%s", out.Text); c.Hint("starling rollout explain") })
}

// SignAndSubmit signs a test result and submits it. If several people must sign, it writes a draft
// instead.
func SignAndSubmit(ctx context.Context, c *cli.Env, v *operator.Operator, key ed25519.PrivateKey, r rollout.Report) (*api.Outcome, error) {
	r.Format = rollout.ReportFormat
	e := r.Seal(envelope.TrustScope(v.Trust.Root())).Sign(key)
	if err := cosign.CheckReport(v, e.Encode(), cosign.UnusedName("result")); err != nil {
		return nil, err
	}
	return v.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindReport, Report: e.Encode()})
}
