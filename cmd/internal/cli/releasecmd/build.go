package releasecmd

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
)

func releaseBuild(c *cli.Env) *cobra.Command {
	var o releasebuild.Flags
	cmd := &cobra.Command{
		Use:   "build [PATH]",
		Short: "Build a .star file from a directory, archive or container image",
		Long: `Build a release and write it to a .star file. Specify one PATH for all robots,
or one --variant for each kind of robot.

The build signs the release's provenance with the builder key. It needs no
swarm, network or owner key. Builds are reproducible: the same input produces
the same file.

PATH is a directory, a single file, or an archive. For an archive, the release
contains the unpacked files. These archives are supported:

  - tar, optionally compressed with gzip, bzip2, xz, zstd, lz4, lzip or lzma
  - zip
  - a container image written by "docker save"
  - an OCI image layout ("docker buildx build --output type=oci,dest=app.tar")

To select a platform of a multi-platform image, give the variant a label such as
platform=linux/arm64. To select one of several images, use PATH:TAG.`,
		Example: `  starling release build ./build --version 1.5.0 -o nav-1.5.0.star
  starling release build --variant mk1=./arm,model=mk1 --variant mk2=app.tar,platform=linux/amd64 --version 1.5.0 -o nav-1.5.0.star
  starling release build ./build --version 1.5.0 --counter 7 --run "bin/nav --safe" --fallback 1.4.2 --needs models/2.1 -o nav-1.5.0.star`,
		Args:        cobra.ArbitraryArgs,
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			done, err := releasebuild.Stage(cmd.Context(), c, args, &o)
			defer done()
			if err != nil {
				return err
			}
			rel, warnings, err := releasebuild.Build(cmd.Context(), c, args, &o)
			if err != nil {
				return err
			}
			return c.Result(viewBuilt(o.Out, rel, warnings), func() {
				printRelease(c, rel, nil)
				c.Hint("starling release sign %s", human.ShellQuote(o.Out))
			})
		},
	}
	o.Define(cmd)
	cmd.Flags().StringVarP(&o.Out, "out", "o", "", "write the release to this .star `file` (default COMPONENT-VERSION.star)")
	return cmd
}
