package releasecmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node"
)

// ExportResult is the output of "starling release export".
type ExportResult struct {
	Schema  string           `json:"schema"`
	File    string           `json:"file"`
	Bytes   int64            `json:"bytes"`
	Release node.ReleaseName `json:"release"`
	Packs   int              `json:"packs"`
	Root    string           `json:"trust_root"`
	Text    string           `json:"text"`
}

func releaseExport(c *cli.Env) *cobra.Command {
	var component, out string
	var noPacks bool
	cmd := &cobra.Command{
		Use:   "export RELEASE",
		Short: "Export a release from the local node to a .star file",
		Long: `Export a release from the local node to a .star file, including the owner's
signatures. Copy the file to a USB drive to update robots that are offline.

This works on the operator's laptop or on a robot, if that machine stores the
image of every variant. All data is verified. The exported file is not
compressed, so it is larger than the file that the build wrote.

The file includes the local node's delta packs for the release. After an import,
other robots can download these packs instead of the larger chunks.`,
		Example: `  starling release export 1.5.0 -o nav-1.5.0.star
  starling release export models/2026-05 -o models.star --no-packs
  starling release export 1.5.0 --addr unix:/var/lib/starling/api.sock -o /media/usb/nav.star`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			comp, version, err := cli.ParseRelease(args[0], component)
			if err != nil {
				return err
			}
			out = cmp.Or(out, comp+"-"+version+".star")
			cl, err := c.Client()
			if err != nil {
				return err
			}
			x := &ExportResult{Schema: "starling.exported/v1", File: out}
			p := c.StartProgress("export " + comp + " " + version)
			err = safefile.ReplaceChecked(out, func(f *os.File) error {
				return cl.Export(cmd.Context(), comp, version, !noPacks, f, p.Update)
			}, x.check(cmd.Context()))
			p.Done()
			if err != nil && cmd.Context().Err() != nil {
				return problem.Ended(cmd.Context(), "export interrupted: %s was not modified", out)
			}
			if err != nil {
				return err
			}
			return c.Result(x, func() {
				c.Print("%s", x.Text)
				c.Hint("copy the file to a robot, then run there: starling release import %s", human.ShellQuote(filepath.Base(out)))
			})
		},
	}
	cmd.Flags().StringVarP(&out, "out", "o", "", "write the release to this .star `file` (default COMPONENT-VERSION.star)")
	cmd.Flags().StringVar(&component, "component", manifest.DefaultComponent, "component that the release belongs to")
	cmd.Flags().BoolVar(&noPacks, "no-packs", false, "omit the delta packs to reduce the file size")
	return cmd
}

// check returns a function that verifies the exported file before the file gets its final name.
// Like "release verify", the function checks every byte and the owner's signatures. The trust root
// is taken from the file itself.
func (x *ExportResult) check(ctx context.Context) func(path string) error {
	return func(path string) error {
		b, err := bundle.Open(path)
		if err != nil {
			return err
		}
		defer b.Close() //nolint:errcheck // open for reading only
		if err := b.Verify(ctx); err != nil {
			return err
		}
		set, err := verifySignatures(b, nil)
		if err != nil {
			return err
		}
		rel, root := b.Release(), set.Root()
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		x.Bytes, x.Root, x.Packs = info.Size(), root.String(), len(b.Packs())
		x.Release = cli.NameOf(rel)
		x.Text = fmt.Sprintf("exported %s %s to %s (%s, signed under trust root %s)", rel.Component, rel.Version, x.File, human.FormatBytes(x.Bytes), root.Short())
		if x.Packs > 0 {
			x.Text += " with " + human.Count(x.Packs, "delta pack")
		}
		return nil
	}
}
