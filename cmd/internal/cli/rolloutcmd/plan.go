package rolloutcmd

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/planning"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
)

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
