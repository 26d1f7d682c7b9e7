package releasebuild

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// checkNeedsSyntax rejects malformed --needs values without contacting the agent.
func (o *Flags) checkNeedsSyntax() error {
	for _, text := range o.Needs {
		if strings.HasSuffix(text, ".star") {
			continue
		}
		comp, version, ok := strings.Cut(text, "/")
		if !ok || !manifest.ValidName(comp) || !manifest.ValidVersion(version) {
			return problem.New(api.Usage, "starling release ls", "invalid --needs %q: expected COMPONENT/VERSION or a .star file", text)
		}
	}
	return nil
}

// lookUpNeeds resolves the --needs flags. It calls the function find to look up each signed
// release.
func (o *Flags) lookUpNeeds(find func(component, version string) (trust.Listed, error)) ([]manifest.Need, error) {
	var out []manifest.Need
	for _, text := range o.Needs {
		l, err := lookUp(text, func() (trust.Listed, error) { return find(cli.SplitRelease(text, "")) })
		if err != nil {
			return nil, fmt.Errorf("--needs %s: %w", text, err)
		}
		n := manifest.Need{Component: l.Component, Counter: l.Ref.Counter}
		switch {
		case n.Component == o.Component:
			return nil, problem.New(api.Usage, "to restrict the versions that can update to this release, use --from", "invalid --needs %q: component %s cannot depend on itself", text, o.Component)
		case slices.ContainsFunc(out, func(m manifest.Need) bool { return m.Component == n.Component }):
			return nil, problem.Usage(fmt.Sprintf("invalid --needs %q: %s is listed twice; keep only the newer release", text, n.Component))
		}
		out = append(out, n)
	}
	if len(out) > manifest.MaxNeeds {
		return nil, problem.Usage(fmt.Sprintf("--needs: %d components, the limit is %d", len(out), manifest.MaxNeeds))
	}
	return out, nil
}

// lookUp returns the release in the .star file that name refers to. For any other name, it returns
// the result of signed.
func lookUp(name string, signed func() (trust.Listed, error)) (trust.Listed, error) {
	if !strings.HasSuffix(name, ".star") {
		return signed()
	}
	rel, err := releaseIn(name)
	if err != nil {
		return trust.Listed{}, err
	}
	return trust.Listed{Component: rel.Component, Ref: rel.Ref()}, nil
}

// releaseIn returns the release in a .star file.
func releaseIn(file string) (*manifest.Release, error) {
	b, err := bundle.Open(file)
	if err != nil {
		return nil, err
	}
	return b.Release(), b.Close()
}

// A plan's driver requirements are stored in the release. Every robot checks them there before it
// downloads, including a robot that catches up after the rollout has ended.

// Abilities are the values that --requires accepts.
var Abilities = []string{"revert", "atomic", "ab", "no-reboot", "limits"}

// Requirements is the sorted value of --requires.
type Requirements []string

// RequiresFlag defines --requires on cmd and returns its value. The build flags and the plan flags
// share this flag, so if it is already defined, RequiresFlag returns the existing value.
func RequiresFlag(cmd *cobra.Command) *Requirements {
	if f := cmd.Flags().Lookup("requires"); f != nil {
		return f.Value.(*Requirements)
	}
	r := &Requirements{}
	cmd.Flags().Var(r, "requires", "robots defer the release unless their driver has all of these `capabilities`: "+strings.Join(Abilities, ", "))
	return r
}

// all returns the requirements. r is nil for a command without the flag.
func (r *Requirements) all() []string {
	if r == nil || len(*r) == 0 {
		return nil
	}
	return *r
}

// String implements pflag.Value.
func (r *Requirements) String() string { return strings.Join(r.all(), ",") }

// Type implements pflag.Value.
func (r *Requirements) Type() string { return "string" }

// Set implements pflag.Value.
func (r *Requirements) Set(text string) error {
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		word = strings.ReplaceAll(human.Word(word), "_", "-")
		if !slices.Contains(Abilities, word) {
			return fmt.Errorf("expected one or more of %s", strings.Join(Abilities, ", "))
		}
		if i, there := slices.BinarySearch(*r, word); !there {
			*r = slices.Insert(*r, i, word)
		}
	}
	return nil
}

// Check returns an error unless every variant of rel declares all requirements in r.
func (r *Requirements) Check(rel *manifest.Release) error {
	for _, v := range rel.Variants {
		for _, word := range r.all() {
			if !slices.Contains(v.Requires, word) {
				return problem.New(api.Refused, "build a new version with this requirement: starling ship PATH --version V --requires "+r.String(),
					"the plan requires %s, but %s %s was built without this requirement, and robots read requirements only from the release", word, rel.Component, rel.Version)
			}
		}
	}
	return nil
}
