package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/api"
)

// What a plan requires of the robots' drivers stands in the release: there every robot looks before it fetches,
// also one that catches up when the rollout is over.

// requirable is what people may require.
var requirable = []string{"revert", "atomic", "ab", "no-reboot", "limits"}

// requirements are the value of --requires, sorted.
type requirements []string

// requiresFlag is the command's --requires, which a build and a plan share.
func requiresFlag(cmd *cobra.Command) *requirements {
	if f := cmd.Flags().Lookup("requires"); f != nil {
		return f.Value.(*requirements)
	}
	r := &requirements{}
	cmd.Flags().Var(r, "requires", "robots put the release off unless their driver offers all of these `abilities`: "+strings.Join(requirable, ", "))
	return r
}

// all is nil for a command without the flag.
func (r *requirements) all() []string {
	if r == nil || len(*r) == 0 {
		return nil
	}
	return *r
}

// String implements pflag.Value.
func (r *requirements) String() string { return strings.Join(r.all(), ",") }

// Type implements pflag.Value.
func (r *requirements) Type() string { return "string" }

// Set implements pflag.Value.
func (r *requirements) Set(text string) error {
	for _, word := range strings.Fields(strings.ReplaceAll(text, ",", " ")) {
		word = strings.ReplaceAll(human.Word(word), "_", "-")
		if !slices.Contains(requirable, word) {
			return fmt.Errorf("want some of %s", strings.Join(requirable, ", "))
		}
		if i, there := slices.BinarySearch(*r, word); !there {
			*r = slices.Insert(*r, i, word)
		}
	}
	return nil
}

// standIn refuses a release that robots would take without them.
func (r *requirements) standIn(rel *manifest.Release) error {
	for _, v := range rel.Variants {
		for _, word := range r.all() {
			if !slices.Contains(v.Requires, word) {
				return problem(api.Refused, "build it with that, under a new version: starling ship PATH --version V --requires "+r.String(),
					"the plan requires %s, and %s %s was built without: robots look for it in the release", word, rel.Component, rel.Version)
			}
		}
	}
	return nil
}
