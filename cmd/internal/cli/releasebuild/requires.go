package releasebuild

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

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
	for _, word := range strings.Fields(strings.ReplaceAll(text, ",", " ")) {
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
