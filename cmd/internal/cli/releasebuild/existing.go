package releasebuild

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// DefineForImages defines the flags that apply to Existing images. --from is named --upgrade-from.
func (o *Flags) DefineForImages(cmd *cobra.Command) {
	all := &cobra.Command{}
	o.Define(all)
	for name := range strings.FieldsSeq("version component add notes from fallback needs security-floor builder-key") {
		f := *all.Flags().Lookup(name)
		if name == "from" {
			f.Name = "upgrade-from"
		}
		cmd.Flags().AddFlag(&f)
	}
}

// imageWarnings repeats the warnings about the files of Existing images.
func imageWarnings(ctx context.Context, variants []bundle.VariantSpec) (warnings []string, err error) {
	for _, v := range variants {
		found, err := bundle.ExamineImage(ctx, v.Path, v.Image)
		if err != nil {
			return nil, fmt.Errorf("inspect %s%s: %w", v.Path, human.VariantSuffix(v.Name), err)
		}
		for _, w := range found {
			warnings = lists.AppendNew(warnings, w.String())
		}
	}
	return warnings, nil
}

// CheckReferences checks that the flags replace the references of rel to other releases of its swarm. Their
// counters and versions mean something else here. Dropping a precondition silently could break robots.
func (o *Flags) CheckReferences(c *cli.Env, rel *manifest.Release) error {
	subject := rel.Component + " " + rel.Version
	for _, n := range rel.Needs {
		if !slices.ContainsFunc(o.Needs, func(text string) bool { return strings.HasPrefix(text, n.Component+"/") }) {
			return problem.New(api.Usage, "name the matching release of this swarm: --needs "+n.Component+"/VERSION", "%s depends on a release of %s in the other swarm", subject, n.Component)
		}
	}
	if len(rel.From) > 0 && len(o.from) == 0 {
		return problem.New(api.Usage, "name the matching releases of this swarm: --upgrade-from VERSION", "%s allows a direct update only from %s in the other swarm", subject, strings.Join(rel.From, ", "))
	}
	if len(rel.Fallbacks) > 0 && len(o.fallbacks) == 0 {
		c.Warn("the fallback releases of %s belong to the other swarm, and are omitted; to set them here, add --fallback", subject)
	}
	if rel.SecurityFloor > 0 && o.floor == 0 {
		c.Warn("the security floor of %s is a counter of the other swarm, and is omitted; to set one here, add --security-floor", subject)
	}
	return nil
}
