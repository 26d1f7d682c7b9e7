package rolloutcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasecmd"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// A Plan is a draft with the details that only the command line shows.
type Plan struct {
	*operator.Draft
	Built    *releasecmd.BuildChange
	file     string       // the .star file, if the release is not published yet
	signedBy envelope.Key // zero unless the plan was read from a signed file
}

// allWarnings returns the warnings about the drafted plan and the warnings about the flags.
func (p *Plan) allWarnings(v *operator.Operator) []string {
	out := append(p.Warnings(v), planflags.TransferWarning(p.Plan), deadlineWarning(p.Plan, v.Status.Order), expiryWarning(p.Plan, p.Preview))
	return slices.DeleteFunc(out, func(w string) bool { return w == "" })
}

// risks returns the warnings that indicate a risk of this particular plan.
func (p *Plan) risks(v *operator.Operator) []string {
	return slices.DeleteFunc(p.allWarnings(v), isDetectionNote)
}

// isDetectionNote reports whether a warning only states the failure rates that a stage can detect.
// Every plan has such notes, so they indicate no particular risk.
func isDetectionNote(warning string) bool { return strings.Contains(warning, "; rarer ") }

func rolloutPlan(c *cli.Env) *cobra.Command {
	k := &planflags.Flags{}
	var out, write string
	cmd := &cobra.Command{
		Use:   "plan RELEASE",
		Short: "Preview a rollout without starting it",
		Long: `Show the plan for a rollout of RELEASE: the stages and their robots, the download
size, the minimum duration, and risks such as robots without enough disk space.
A plan that cannot succeed is rejected. With -v, the output also shows the
batches, and the failure rates that each stage can detect.

Canaries are selected at random for each plan, unless --canary names them.
Offline robots update late. To keep this exact plan, sign and save it with -o,
then run "starling rollout start --plan FILE".

--write saves the plan flags to a commented YAML file, and needs no RELEASE. Keep
the file with your code, and pass it to "starling ship --plan FILE.yaml".`,
		Example: `  starling rollout plan 1.5.0 --canary 10% --soak 4h --max-rate 200KiB/s --only-when charging,still
  starling rollout plan --careful --write field.yaml
  starling rollout plan models/2026-05 --batch 2 --floor role=fire:2 -o may.plan`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if write != "" {
				if err := planflags.WriteFile(c, k, write); err != nil || len(args) == 0 {
					return err
				}
			} else if len(args) == 0 {
				return problem.Usage("specify a RELEASE, or create a plan file with --write FILE.yaml")
			}
			var save func([]byte) error
			next := "to start the rollout, pass the same flags to: starling rollout start " + human.ShellQuote(args[0])
			if out != "" {
				save = func(signed []byte) error { return safefile.Write(out, signed, 0o644) }
				next = "starling rollout start --plan " + human.ShellQuote(out)
			}
			if err := ShowPlan(cmd.Context(), c, args[0], k, save); err != nil {
				return err
			}
			c.Hint("%s", next)
			return nil
		},
	}
	k.Define(cmd)
	cmd.Flags().StringVarP(&out, "out", "o", "", "sign the plan and write it to this `file`")
	cmd.Flags().StringVar(&k.File, "plan", "", "read plan flags from `FILE.yaml`")
	cmd.Flags().StringVar(&write, "write", "", "write the plan flags with comments to `FILE.yaml`, for use with --plan")
	return cmd
}

// ShowPlan prints the plan for a release. If the function save is not nil, ShowPlan also signs the
// plan and calls that function with the result.
func ShowPlan(ctx context.Context, c *cli.Env, release string, k *planflags.Flags, save func(signed []byte) error) error {
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	defer v.Client.Close()
	p, err := DraftVersion(ctx, c, v, release, k)
	if err != nil {
		return err
	}
	if save != nil {
		signed, err := v.SignPlan(p.Draft)
		if err != nil {
			return err
		}
		if err := save(signed); err != nil {
			return err
		}
	}
	return c.Result(p.view(v), func() { PrintPlan(c, v, p) })
}

// DraftVersion plans the rollout of a published release, and verifies its build.
func DraftVersion(ctx context.Context, c *cli.Env, v *operator.Operator, name string, k *planflags.Flags) (*Plan, error) {
	now, err := cli.PlanTime(v, c)
	if err != nil {
		return nil, err
	}
	k.Suit(v.Status)
	plan, err := k.Plan(now)
	if err != nil {
		return nil, err
	}
	planflags.NotePreset(c, k)
	q := operator.PlanRequest{Plan: plan}
	plan.Component, q.Version = cli.SplitRelease(name, plan.Component)
	p, err := Draft(ctx, k, v, q)
	if err == nil {
		p.Built, err = releasecmd.VerifyBuild(ctx, c, v, p.Release, "", plan.From, &k.Demand)
	}
	return p, err
}

// Draft plans a rollout to the robots that the flags in k select. It returns an error if the
// release does not state the requirements given with --requires.
func Draft(ctx context.Context, k *planflags.Flags, v *operator.Operator, q operator.PlanRequest) (*Plan, error) {
	q.Selection = k.Selection
	p, err := v.Plan(ctx, q)
	if err != nil {
		return nil, err
	}
	return &Plan{Draft: p, file: q.File}, k.Requires.Check(p.Release)
}

// OpenPlan verifies the signed plan in data, and prepares its rollout without starting it. path
// names the plan in errors.
func OpenPlan(ctx context.Context, c *cli.Env, v *operator.Operator, path string, data []byte, k *planflags.Flags) (*Plan, error) {
	if err := k.CheckSigned(); err != nil {
		return nil, err
	}
	plan, sealed, err := rollout.OpenPlan(data, v.Status.Swarm, v.Trust.Roles().Plan)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if err := v.CheckBootstrapped(); err != nil {
		return nil, err
	}
	if left := time.Until(time.Unix(plan.Expires, 0)); left < 0 {
		return nil, fmt.Errorf("%s: %w %s ago", path, rollout.ErrExpired, human.FormatAge(int64(-left.Seconds())))
	}
	if from := v.Swarm().Active(plan.Component); from != plan.From && plan.Choice.Replaces == 0 {
		return nil, problem.New(api.Refused, "create a new plan: starling rollout plan "+plan.Release.Version,
			"%s is outdated: the active release has changed from %s to %s", path, plan.From, from)
	}
	p, err := v.Plan(ctx, operator.PlanRequest{Plan: plan, Signed: sealed, Selection: operator.Selection{Replace: k.Replace}})
	if err != nil {
		return nil, err
	}
	built, err := releasecmd.VerifyBuild(ctx, c, v, p.Release, "", plan.From, &k.Demand)
	return &Plan{Draft: p, Built: built, signedBy: sealed.Signatures[0].Key}, err
}
