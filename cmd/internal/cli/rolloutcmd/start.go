package rolloutcmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/planning"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

func rolloutStart(c *cli.Env) *cobra.Command {
	k := &planflags.Flags{}
	var file string
	cmd := &cobra.Command{
		Use:   "start [RELEASE | --plan FILE]",
		Short: "Show the plan for a release and start its rollout",
		Long: `Sign a plan for RELEASE and start the rollout, or start a signed plan from
"rollout plan -o". Without --yes, the command first shows the plan and asks for
confirmation. The swarm then completes the rollout by itself, even if this laptop
goes offline.

If RELEASE is already active, --only retries it on the selected robots that do
not run it, like "starling node retry --detach".`,
		Example: `  starling rollout start 1.5.0
  starling rollout start 1.5.0 --canary 10% --soak 30m --yes
  starling rollout start --plan may.plan`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if planflags.IsFile(file) {
				k.File, file = file, ""
			}
			if (len(args) == 1) == (file != "") {
				return problem.Usage("specify either a RELEASE, or a signed plan with --plan FILE")
			}
			if h, err := c.Home(); err == nil {
				c.Keys().OpenAhead(h, trust.RoleOperator)
			}
			return planning.ConfirmAndStart(cmd.Context(), c, func(ctx context.Context, v *operator.Operator) (*planning.Plan, error) {
				if file == "" {
					p, err := planning.DraftVersion(ctx, c, v, args[0], k)
					if problem.HasCode(err, api.Refused) {
						err = retryActive(ctx, c, v, args[0], k, err)
					}
					return p, err
				}
				data, err := bounded.ReadFile(file, "a signed plan", cli.MaxSignedBytes)
				if err != nil {
					return nil, fmt.Errorf("read the plan: %w", err)
				}
				return planning.Open(ctx, v, file, data, k)
			})
		},
	}
	k.Define(cmd)
	cmd.Flags().StringVar(&file, "plan", "", "start the signed plan in `FILE` (from rollout plan -o); with a RELEASE, read plan flags from a .yaml file")
	return cmd
}

// retryActive handles "rollout start RELEASE --only ROBOTS" after planning has refused the release.
// If the release is already active, no rollout is needed: the selected robots that lack it retry it.
// Otherwise retryActive returns the refusal. The result is never nil, because no plan follows.
func retryActive(ctx context.Context, c *cli.Env, v *operator.Operator, name string, k *planflags.Flags, refusal error) error {
	if k.Selection.Only.IsZero() || v.CheckBootstrapped() != nil {
		return refusal
	}
	component, version := cli.SplitRelease(name, k.Component)
	l, err := v.FindRelease(component, version)
	if err != nil || l.Ref.Digest != v.Swarm().Active(component).Digest {
		return refusal
	}
	selected, err := v.Swarm().Select("--only", k.Selection.Only)
	if err != nil {
		return err
	}
	all, err := v.Client.Nodes(ctx)
	if err != nil {
		return err
	}
	var robots []string
	for i := range all.Nodes {
		if n := &all.Nodes[i]; selected.Has(int(n.Index)) && (!n.Runs(component, l.Ref.Digest) || n.HasModifiedFiles(component)) {
			robots = append(robots, string(n.ID))
		}
	}
	if len(robots) == 0 {
		return refusal
	}
	c.Note("%s %s is already active, so no rollout is needed and the plan's settings do not apply", component, l.Ref.Version)
	if err := c.Confirm(fmt.Sprintf("Retry %s %s on %s?", component, l.Ref.Version, strings.Join(robots, ", "))); err != nil {
		return err
	}
	return cmp.Or(intervene.Retry(ctx, c, v.Client, robots, component, true), error(problem.Outcome{Code: api.Done}))
}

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
				save = func(signed []byte) error { return safefile.WriteOutput(out, signed, 0o644) }
				next = "starling rollout start --plan " + human.ShellQuote(out)
			}
			if err := planning.Show(cmd.Context(), c, args[0], k, save); err != nil {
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
