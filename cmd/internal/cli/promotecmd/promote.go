package promotecmd

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/shipflow"
	"github.com/starling-swarm/starling/cmd/internal/flagrules"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// A promotion holds the flags of the command.
type promotion struct {
	from, release string
	untested      bool
	flow          shipflow.Flow
}

// New returns "starling promote".
func New(c *cli.Env) *cobra.Command {
	p := &promotion{}
	cmd := &cobra.Command{
		Use:   "promote --from SWARM --version V",
		Short: "Ship the images that have run in another swarm",
		Long: `Ship the images of another swarm's active release, unchanged, as a new release
of this swarm. The nodes of both swarms must be running on this laptop.

The command shows the robots that run the release in the other swarm, and then
continues like "starling ship", with this swarm's keys and the same flags. It
refuses a release that is not known to have stayed healthy there, or has been
rolled back, unless you add --allow-untested.

Settings and secrets are not copied, but the command warns if their names differ.
To roll out this swarm's unapplied settings with the release, add --with-config.

References to other releases are not copied either: name this swarm's releases
with --needs, --upgrade-from, --fallback and --security-floor. The provenance
keeps its revision and names the original release, and this laptop's builder key
signs it. --require-provenance checks the original builder.`,
		Example: `  starling promote --from lab --swarm farm --version 1.4
  starling promote --from staging --swarm farm --component maps --version 7 --careful
  starling promote --from lab --release dev.17 --swarm farm --version 1.4 --with-config`,
		Args:        cobra.NoArgs,
		Annotations: cli.Endless,
		RunE:        func(cmd *cobra.Command, _ []string) error { return p.run(cmd.Context(), c) },
	}
	f := cmd.Flags()
	f.StringVar(&p.from, "from", "", "the `swarm` in which the release has run")
	f.StringVar(&p.release, "release", "", "promote this `version` of the other swarm (default its active release)")
	flagrules.RequireValue(f.Lookup("release"))
	f.BoolVar(&p.untested, "allow-untested", false, "promote a release that is not known to have stayed healthy in the other swarm")
	p.flow.Build.DefineForImages(cmd)
	p.flow.Define(c, cmd)
	return cmd
}

func (p *promotion) run(ctx context.Context, c *cli.Env) error {
	o := &p.flow.Build
	switch {
	case p.from == "":
		return problem.New(api.Usage, "name the other swarm, and the version in this swarm: starling promote --from lab --version 1.4", "--from is required")
	case o.Version == "" && !p.flow.Plan.Immediate(c):
		return problem.New(api.Usage, "name the release's version in this swarm, as in: --version 1.4", "--version is required")
	case o.Component == fleetconfig.Component:
		return problem.New(api.Usage, "starling config apply", "settings cannot be promoted, because they name robots and hold secrets of one swarm")
	case o.Component == manifest.AgentComponent:
		return problem.New(api.Usage, "ship the same package: starling ship --component agent FILE.deb --version V", "Starling itself cannot be promoted")
	}
	other, err := cli.OpenSwarm(c, p.from)
	if err != nil {
		return problem.New(problem.Of(err).Code, "to list this laptop's swarms, run: starling swarm ls", "--from: %s", problem.Of(err).Reason)
	}
	defer cli.Disconnect(other)
	target, err := cli.CatchUp(ctx, c)
	if err != nil {
		return err
	}
	s, err := openSource(ctx, other, o.Component, p.release, target.Status.Swarm)
	if err != nil {
		return err
	}
	seen, err := s.evidence(ctx)
	if err != nil {
		return err
	}
	if !c.JSON {
		seen.print(c)
	}
	if doubt := seen.doubt(); doubt != "" && !p.untested {
		return problem.New(api.Refused, "select another release with --release VERSION, or promote it anyway with --allow-untested", "%s", doubt)
	} else if doubt != "" {
		c.Warn("%s", doubt)
	}
	defer s.close()
	if err := cmp.Or(seen.checkRobots(c, target.Roster.Robots()), o.CheckReferences(c, s.release), s.openImages(ctx)); err != nil {
		return err
	}
	o.Existing = s.copyTo
	p.flow.Check = func(ctx context.Context, v *operator.Operator, settings *fleetconfig.Document) error {
		s.compareSettings(ctx, c, v, settings)
		demand := &p.flow.Plan.Demand  // not read earlier, because the plan file may add demands
		defer demand.SkipBuilderKeys() // the new release has this laptop's key
		return demand.Check(o.Component, s.build)
	}
	return p.flow.Run(ctx, c, nil)
}
