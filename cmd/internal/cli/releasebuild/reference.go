package releasebuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// maxPackageList has room for the status file of a large desktop system.
const maxPackageList = 32 << 20

const referenceHint = "give --packages-from the name of an online robot, or a file with the output of \"dpkg -l\" on the tested machine"

// references converts the flags --packages-from, by variant.
func (o *Flags) references(ctx context.Context, c *cli.Env, variants []bundle.VariantSpec) (map[string]operator.Reference, error) {
	out := map[string]operator.Reference{}
	for _, text := range o.packagesFrom {
		variant, source, named := strings.Cut(text, "=")
		if !named || !manifest.ValidName(variant) {
			variant, source = "", text
		} else if !slices.ContainsFunc(variants, func(v bundle.VariantSpec) bool { return v.Name == variant }) {
			return nil, problem.New(api.Usage, "use a name from --variant", "--packages-from %s: the release has no variant %s", text, variant)
		}
		if _, twice := out[variant]; twice {
			return nil, problem.New(api.Usage, "name one machine for each variant: --packages-from VARIANT=SOURCE", "--packages-from %s: the variant already has a reference machine", text)
		}
		reference, err := o.reference(ctx, c, source)
		if err != nil {
			return nil, problem.New(api.Usage, referenceHint, "--packages-from %s: %s", text, problem.Of(err).Reason)
		}
		out[variant] = reference
	}
	return out, nil
}

func (o *Flags) reference(ctx context.Context, c *cli.Env, source string) (r operator.Reference, err error) {
	if r.None = source == "none"; r.None {
		return r, nil
	}
	if !manifest.ValidName(source) || !safefile.Missing(source) && !isDir(source) {
		data, err := bounded.ReadFile(source, "a list of packages", maxPackageList)
		if err == nil {
			r.Versions, err = syspkg.ParseList(string(data))
			r.Sources = syspkg.ParseSources(string(data))
		}
		return r, err
	}
	v, err := c.Connect(ctx)
	if err != nil {
		return r, fmt.Errorf("there is no such file, and no robot can be queried: %s", problem.Of(err).Reason)
	}
	id := member.ID(source)
	if v.Roster == nil || v.Roster.ByID(id) == nil {
		return r, errors.New("there is no such file or robot")
	}
	r.Inspect = func(ctx context.Context, q syspkg.Record) (syspkg.System, error) {
		a, err := v.Client.QueryPackages(ctx, &node.PackagesRequest{Robots: []member.ID{id}, Component: cmp.Or(o.Component, manifest.DefaultComponent), Record: &q, Reference: true})
		if err != nil {
			return syspkg.System{}, problem.New(problem.Of(err).Code, referenceHint, "--packages-from %s: %s", id, problem.Of(err).Reason)
		}
		return a.Robots[id], nil
	}
	return r, nil
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
