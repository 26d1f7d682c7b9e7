package releasebuild

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

var compressedRelease = regexp.MustCompile(`(?i)\.star\.(gz|bz2|xz|zst|zip)$`)

// UsePrebuilt handles the case that args is a single .star file: it makes o refer to the release in
// that file. It verifies the whole file, so that a damaged copy is never signed.
func (o *Flags) UsePrebuilt(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return nil
	}
	path := args[0]
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil
	}
	b, err := bundle.Open(path)
	if err != nil {
		// Other formats use the suffix too, such as Starlark.
		isPayload := errors.Is(err, bundle.ErrNotBundle) && (o.run != "" || cmd.Flags().Changed("driver"))
		if !isPayload && compressedRelease.MatchString(path) {
			return problem.New(api.Usage, "decompress the file, then ship the .star file", "%s appears to be a compressed .star file", path)
		}
		if isPayload || !strings.EqualFold(filepath.Ext(path), ".star") {
			return nil
		}
		return err
	}
	defer b.Close()
	if flags := o.contradicting(cmd.Flags(), b); len(flags) > 0 {
		return problem.New(api.Usage, "remove these flags, or build a new release: starling ship PATH --version V",
			"%s contains the built release %s, which %s cannot change",
			path, b.Release().Target(), strings.Join(flags, " and "))
	}
	rel := b.Release()
	o.Built, o.Out, o.Component, o.Version = rel, path, rel.Component, rel.Version
	return b.Verify(cmd.Context())
}

// contradicting returns the build flags that were set on the command line and do not agree with the
// prebuilt release b.
func (o *Flags) contradicting(set *pflag.FlagSet, b *bundle.Bundle) (flags []string) {
	rel := b.Release()
	provenance, _ := b.Provenance()
	run, runErr := SplitCommand(o.run)
	agrees := map[string]bool{
		"component":      o.Component == rel.Component,
		"version":        o.Version == rel.Version,
		"counter":        o.Counter == rel.Counter,
		"security-floor": o.floor == rel.SecurityFloor,
		"add":            o.Add == rel.Adds(),
		"notes":          o.notes == rel.Notes,
		"source":         o.source == provenance.Source,
		"from":           slices.Equal(o.from, rel.From),
		"requires":       o.requires.Check(rel) == nil,
		"driver": !slices.ContainsFunc(rel.Variants, func(v manifest.Variant) bool {
			return v.Driver != o.driver
		}),
		"run": runErr == nil && !slices.ContainsFunc(rel.Variants, func(v manifest.Variant) bool {
			return !slices.Equal(v.Run, run)
		}),
	}
	build := &cobra.Command{}
	new(Flags).Define(build)
	set.Visit(func(f *pflag.Flag) {
		if (f.Name == "out" || build.Flags().Lookup(f.Name) != nil) && !agrees[f.Name] {
			flags = append(flags, "--"+f.Name)
		}
	})
	return flags
}
