// Package shipflow holds the flags and the steps that "starling ship" and "starling promote" share. The two
// commands differ only in the source of the release.
package shipflow

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/cli/shipping"
	"github.com/starling-swarm/starling/node/operator"
)

// A Flow takes a release from its build to the end of its rollout.
type Flow struct {
	// Build describes the release. The command defines its flags, because they depend on the source.
	Build releasebuild.Flags
	Plan  planflags.Flags
	// NoCache is as in shipping.Options.
	NoCache bool
	// Check is called before the build, with the settings that the robots will have with the release, or nil
	// if those are the active ones. It may be nil.
	Check func(ctx context.Context, v *operator.Operator, settings *fleetconfig.Document) error

	options  shipping.Options
	settings pendingSettings
}

// Define defines the flags that do not depend on the source. Call it after defining those of Build.
func (f *Flow) Define(c *cli.Env, cmd *cobra.Command) {
	f.settings = pendingSettings{c: c, plan: &f.Plan}
	f.Plan.Define(cmd)
	f.settings.define(cmd)
	c.SignerFlag(cmd)
	set := cmd.Flags()
	set.StringVar(&f.Plan.File, "plan", "", "read plan flags from `FILE.yaml`; to create the file, use rollout plan --write")
	set.StringVarP(&f.Build.Out, "out", "o", "", "also keep the release as this .star `file` (by default the node stores only the changed data; see starling release export)")
	set.BoolVar(&f.options.Detach, "detach", false, "exit when the rollout has started, without showing its progress")
	set.BoolVar(&f.options.Logs, "logs", false, "show the output of the robots' programs, until Ctrl-C")
	cmd.MarkFlagsMutuallyExclusive("detach", "logs")
}

// Run builds the release from args and Build, and ships it through the local agent.
func (f *Flow) Run(ctx context.Context, c *cli.Env, args []string) error {
	f.Plan.Component = f.Build.Component
	f.options.NoCache, f.options.Settings = f.NoCache, f.prepare
	return f.settings.explain(shipping.Run(ctx, c, args, &f.Build, &f.Plan, f.options))
}

// prepare is a shipping.SettingsFunc.
func (f *Flow) prepare(ctx context.Context, v *operator.Operator) (*shipping.Shipment, error) {
	carried, err := f.settings.prepare(ctx, v)
	if err != nil || f.Check == nil {
		return carried, err
	}
	var next *fleetconfig.Document
	if f.settings.version != nil {
		next = f.settings.version.Document()
	}
	return carried, f.Check(ctx, v, next)
}
