package releasecmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/operator"
)

func releasePack(c *cli.Env) *cobra.Command {
	var component string
	cmd := &cobra.Command{
		Use:   "pack OLD NEW",
		Short: "Create delta packs that reduce the download between two releases",
		Long: `Create, sign and serve a delta pack for each variant. Robots that run OLD
download the pack instead of the chunks of NEW. The local node must store both
releases. This command installs nothing.

"starling ship" and "starling rollout start" create packs from the active
release automatically. Use this command for robots that run a different release.
Robots whose Starling version does not support packs download chunks.`,
		Example: `  starling release pack 1.4.2 1.5.0
  starling release pack models/2026-04 models/2026-05
  starling release pack 1.4.2 1.5.0 --json`,
		Args:        cobra.ExactArgs(2),
		Annotations: cli.Endless,
		RunE: cli.WithOperator(c, func(ctx context.Context, v *operator.Operator, args []string) error {
			var refs [2]manifest.Digest
			var versions [2]string
			for i, name := range args {
				comp, version := cli.SplitRelease(name, component)
				l, err := v.FindRelease(comp, version)
				if err != nil {
					return err
				}
				refs[i], versions[i] = l.Ref.Digest, version
			}
			packs, err := cli.AwaitWork(ctx, c, v.Client, "pack", versions[0]+" to "+versions[1], func(ctx context.Context) (*node.Packs, error) {
				return v.Client.Pack(ctx, refs[0], refs[1])
			})
			if err != nil {
				return err
			}
			return c.Result(packs, func() {
				rows := [][]string{{"VARIANT", "IMAGE", "NEW DATA", "WITHOUT PACK", "DOWNLOAD", ""}}
				for _, p := range packs.Packs {
					rows = append(rows, []string{p.Variant, human.FormatBytes(p.Image), human.FormatBytes(p.Missing), human.FormatBytes(p.Wire), human.FormatBytes(p.Fetch), p.Text})
				}
				c.Table(rows)
			})
		}),
	}
	cmd.Flags().StringVar(&component, "component", manifest.DefaultComponent, "component that the release belongs to")
	return cmd
}
