package rolloutcmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/planning"
	"github.com/starling-swarm/starling/cmd/internal/problem"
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
				return planning.Open(ctx, c, v, file, data, k)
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
		if n := &all.Nodes[i]; selected.Has(int(n.Index)) && !n.Runs(component, l.Ref.Digest) {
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
