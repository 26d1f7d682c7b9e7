package releasecmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/buildverify"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/sbom"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// SBOMResult is the output of "starling release sbom -o FILE".
type SBOMResult struct {
	Schema   string           `json:"schema"`
	File     string           `json:"file"`
	Release  node.ReleaseName `json:"release"`
	Packages int              `json:"packages"`
	Warnings []string         `json:"warnings"`
}

func releaseSBOM(c *cli.Env) *cobra.Command {
	var component, out string
	cmd := &cobra.Command{
		Use:   "sbom RELEASE|FILE.star",
		Short: "Write a release's software bill of materials (SBOM) as CycloneDX JSON",
		Long: `Write the software bill of materials (SBOM) of a release as CycloneDX 1.6 JSON.

The SBOM lists the dependencies in the release's lockfiles, and the system
packages that the release was tested with. It has no licenses, and omits
software that neither record names, such as the base image of a container.
The same release always gives the same SBOM.`,
		Example: `  starling release sbom 1.5.0 -o nav-1.5.0.cdx.json
  starling release sbom nav-1.5.0.star
  starling release sbom models/2026-05 -o models.cdx.json --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if strings.HasSuffix(out, ".star") {
				return problem.New(api.Usage, "choose another output file: -o FILE.cdx.json", "-o %s names a release file, but the SBOM is JSON", out)
			}
			s, err := openCompared(cmd.Context(), c, args[0], component)
			if err != nil {
				return err
			}
			defer s.close()
			read := buildverify.StoreReader(cmd.Context(), s.agent)
			if s.file != nil {
				read = buildverify.FileReader(s.file)
			}
			doc, err := sbomOf(s.rel, read)
			if err != nil && s.file == nil {
				return problem.New(problem.Of(err).Code, "use the release's file: starling release sbom FILE.star", "%v", err)
			} else if err != nil {
				return err
			}
			for _, w := range doc.Warnings {
				c.Warn("%s", w)
			}
			if out == "" || out == "-" {
				_, err = c.Out.Write(doc.JSON)
				return err
			}
			if err := safefile.WriteOutput(out, doc.JSON, 0o644); err != nil {
				return fmt.Errorf("write the SBOM: %w", err)
			}
			return c.Result(SBOMResult{"starling.sbom/v1", out, cli.NameOf(s.rel), doc.Packages, doc.Warnings}, func() {
				c.Print("wrote the SBOM of %s %s to %s (%s)", s.rel.Component, s.rel.Version, out, human.Count(doc.Packages, "package"))
			})
		},
	}
	cmd.Flags().StringVarP(&out, "out", "o", "", "write the SBOM to this `file` (default standard output)")
	cmd.Flags().StringVar(&component, "component", manifest.DefaultComponent, "component that the release belongs to")
	return cmd
}

// sbomOf returns the SBOM of rel. An unavailable record is an error, because the SBOM must not depend
// on the machine that writes it.
func sbomOf(rel *manifest.Release, read buildverify.ImageReader) (_ *sbom.Document, err error) {
	records := make([]sbom.Records, len(rel.Variants))
	for i, v := range rel.Variants {
		if records[i].Locks, err = read.Locks(v.Manifest); err == nil {
			records[i].System, err = read.Packages(v.Manifest)
		}
		if err != nil {
			return nil, fmt.Errorf("read the dependencies of %s %s%s: %w", rel.Component, rel.Version, human.VariantSuffix(v.Name), err)
		}
	}
	return sbom.New(rel, records)
}
