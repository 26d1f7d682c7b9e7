package releasecmd

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/cli/shipping"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// NewRelease returns "starling release".
func NewRelease(c *cli.Env) *cobra.Command {
	sign := releaseSign(c)
	sign.Aliases = []string{"publish"}
	return cli.Group("release", "Build, sign, inspect, import and export releases",
		releaseBuild(c), releaseCheck(c), sign, releaseImport(c), releaseExport(c), releaseRm(c), releaseWithdraw(c), releaseVerify(c), releaseLs(c), releaseShow(c), releaseDiff(c), releaseSBOM(c), releasePack(c))
}

func releaseSign(c *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sign FILE.star",
		Short: "Sign a release with the owner key",
		Long: `Sign the release in FILE.star with the owner key and add it to the trust
metadata. The signatures are also stored in the file, so a robot can verify the
release offline, for example from a USB drive.

If the local node is running, the new trust metadata is published to the swarm
immediately. Signing installs nothing.

This command needs owner.key and operator.key. If several owners must sign, or
you are not an owner, it writes FILE.star.draft. Have the owners sign that file
with "starling key cosign", then run this command again.`,
		Example: `  starling release sign nav-1.5.0.star
  starling release sign nav-1.5.0.star --dir ./orchard
  starling release sign nav-1.5.0.star --passphrase-file secret.txt --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := shipping.Sign(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			return c.Result(out, func() {
				c.Print("signed %s %s; %s", out.Release.Component, out.Release.Version, out.Text)
				c.Hint("starling release import %s", human.ShellQuote(args[0]))
			})
		},
	}
	c.SignerFlag(cmd)
	return cmd
}

func releaseImport(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "import FILE.star",
		Short: "Import a .star file so that the local node can serve it",
		Example: `  starling release import nav-1.5.0.star
  starling release import /media/usb/nav-1.5.0.star
  starling release import nav-1.5.0.star --json`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := os.Stat(args[0]); err != nil { // the file may have been split into parts
				b, err := bundle.Open(args[0])
				if err != nil {
					return err
				}
				if err := b.Close(); err != nil {
					return err
				}
			}
			return cli.Query(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (*api.Imported, error) {
				return c.Import(ctx, cl, args[0])
			}, func(out *api.Imported) {
				c.Print("%s", out.Text)
				c.Hint("starling rollout plan %s/%s", out.Release.Component, out.Release.Version)
			})
		},
	}
}

func releaseLs(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List signed releases",
		Example: `  starling release ls
  starling release ls --json
  starling release ls --dir ./orchard`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Query(cmd.Context(), c, (*api.Client).Releases, func(all *node.Releases) { printReleases(c, all) })
		},
	}
}

func printReleases(c *cli.Env, all *node.Releases) {
	if len(all.Releases)+len(all.Withdrawn) == 0 {
		c.Print("no signed releases")
		c.Hint("starling release build PATH --version V -o FILE.star")
		return
	}
	rows := [][]string{{"RELEASE", "COUNTER", "DIGEST", "STATUS", "VARIANTS", "SERVED HERE", "NOTES"}}
	for i := range all.Releases {
		r := &all.Releases[i]
		rows = append(rows, []string{
			r.Component + "/" + r.Version, fmt.Sprint(r.Counter), r.Digest.Short(), cli.OrDash(releaseStatus(r)),
			cli.OrDash(strings.Join(r.Variants, " ")), cli.OrDash(strings.Join(r.Held, " ")), r.Notes,
		})
	}
	for _, r := range all.Withdrawn {
		rows = append(rows, []string{r.Component + "/" + r.Version, fmt.Sprint(r.Counter), r.Digest.Short(), "withdrawn", "-", "-", ""})
	}
	c.Table(rows)
	word := "published to the swarm"
	if !all.Trust.Published {
		word = "not yet published to the swarm"
	}
	if all.Trust.Expired {
		word += "; EXPIRED, run: starling key renew"
	}
	c.Print("trust metadata %d.%d: valid until %s, %s", all.Trust.Root, all.Trust.Targets, all.Trust.Expires.Local().Format("2006-01-02"), word)
}

func releaseStatus(r *node.ReleaseView) string {
	var out []string
	for _, w := range []struct {
		is   bool
		word string
	}{{r.Active, "active"}, {r.Previous, "previous"}, {r.Rolling, "rolling out"}, {r.Quarantined, "blocked"}} {
		if w.is {
			out = append(out, w.word)
		}
	}
	return strings.Join(out, ", ")
}

func releaseRm(c *cli.Env) *cobra.Command {
	var component string
	cmd := &cobra.Command{
		Use:   "rm RELEASE",
		Short: "Remove a release's images from the local node",
		Long: `Remove the images of a release from the local node's cache. The release stays
signed, and other members keep their copies. To restore the images, run
"starling release import".

You cannot remove the active release, a release that is being rolled out, or a
rollback target.`,
		Example: `  starling release rm 1.4.2
  starling release rm models/2026-04
  starling release rm 1.4.2 --json`,
		Args: cobra.ExactArgs(1),
		RunE: c.WithClient(func(ctx context.Context, cl *api.Client, args []string) error {
			comp, version, err := cli.ParseRelease(args[0], component)
			if err != nil {
				return err
			}
			out, err := cl.RemoveRelease(ctx, comp, version)
			if err != nil {
				return err
			}
			return c.Result(out, func() { c.Print("%s", out.Text) })
		}),
	}
	cmd.Flags().StringVar(&component, "component", manifest.DefaultComponent, "component that the release belongs to")
	return cmd
}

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
