package configcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/cosign"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/cli/shipping"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// unusableFlags are the flags of a plan that have no meaning for the configuration, with the reason.
var unusableFlags = [][2]string{
	{"only", "every robot gets each version; to limit a value to some robots, run: starling config set NAME=VALUE --only ROBOTS"},
	{"component", "to limit a value to one component, run: starling config set NAME=VALUE --component NAME"},
	{"requires", "a configuration has no requirements"},
	{"allow-blocked", "each change is a new version, which is not blocked"},
}

func configApply(c *cli.Env) *cobra.Command {
	k := &planflags.Flags{}
	var detach bool
	cmd := &cobra.Command{
		Use:   "apply",
		Short: "Sign the settings and secrets, and roll them out",
		Long: `Show how the source file differs from the active configuration, show the rollout
plan, and ask for confirmation. Then sign the configuration with the owner key,
and roll it out like a release: canaries first, with health checks and rollback.
Only programs whose values change restart. The canaries are among those robots.

Secrets are encrypted for the robots that use them, so run this command again
after you have added, replaced or relabelled a robot.

The command exits when the rollout has ended or is held. Ctrl-C only stops the
progress display: the rollout continues.`,
		Example: `  starling config apply
  starling config apply --quick --yes
  starling config apply -f deploy/fleet-config.yaml --canary r07 --soak 30m`,
		Args:        cobra.NoArgs,
		Annotations: cli.Endless,
	}
	k.Define(cmd)
	for _, f := range unusableFlags {
		cmd.Flags().Lookup(f[0]).Hidden = true
	}
	cmd.Flags().StringVar(&k.File, "plan", "", "read plan flags from `FILE.yaml`; to create the file, use rollout plan --write")
	cmd.Flags().BoolVar(&detach, "detach", false, "exit when the rollout has started, without showing its progress")
	return withSession(c, cmd, func(ctx context.Context, s *session, _ []string) error {
		if err := checkPlanFlags(k); err != nil {
			return err
		}
		return s.apply(ctx, k, detach)
	})
}

// checkPlanFlags reads the plan file, and rejects the flags that do not apply. A plan file that is
// shared with releases may demand lockfiles and capabilities, which a configuration does not have.
func checkPlanFlags(k *planflags.Flags) error {
	flags := k.Cmd.Flags()
	typedRequires := flags.Changed("requires")
	k.Component = fleetconfig.Component
	if _, err := k.Plan(time.Now()); err != nil {
		return err
	}
	for _, f := range unusableFlags {
		if flags.Changed(f[0]) && (f[0] != "requires" || typedRequires) {
			return problem.New(api.Usage, f[1], "--%s cannot be used with starling config apply, on the command line or in a plan file", f[0])
		}
	}
	k.Requires = &releasebuild.Requirements{}
	k.Demand.SkipLockfiles()
	return nil
}

func (s *session) apply(ctx context.Context, k *planflags.Flags, detach bool) error {
	c, v := s.c, s.v
	p, err := s.propose(ctx)
	if err != nil {
		return err
	}
	if r := v.Swarm().OpenRollout(fleetconfig.Component); !p.Pending {
		if r == nil && s.outdated(p.file) != nil { // the file has the values of the newer version
			s.recordVersion(ctx, p.file, s.latest().Counter)
		}
		hint, err := s.rollbackHint(ctx)
		if err != nil {
			return err
		}
		return c.Result(&p.DiffResult, func() {
			if p.print(c); r != nil {
				c.Hint("rollout %d is installing version %s; to stop it, run: starling rollback %[1]d", r.ID, &r.Release)
			} else if hint != "" {
				c.Hint("%s", hint)
			}
		})
	}
	if err := cmp.Or(v.CheckBootstrapped(), v.CheckCanStart(fleetconfig.Component, k.Replace), v.CheckLevel(k.Selection, k.Metrics != "")); err != nil {
		return err
	}
	h, err := s.readHistory(ctx, p.active, p.next)
	if err != nil {
		return err
	}
	p.Warnings = append(p.Warnings, slices.Concat(h.gaps, h.repeats)...)
	if c.JSON {
		s.warn(p.Warnings)
	} else {
		p.print(c)
		c.Print("")
	}
	planflags.NotePreset(c, k)
	if err := v.AwaitQuorum(ctx); err != nil {
		return err
	}
	shipment, err := s.build(ctx, p, h)
	if err != nil {
		return err
	}
	robots := v.Roster.Robots()
	if k.Affected = p.affected(p.active, robots); h.open != nil {
		k.Affected = k.Affected.Union(p.affected(h.open, robots))
	}
	shipment.Plan, shipment.Detach = k, detach
	shipment.Started = func(r *node.RolloutView) { s.recordVersion(ctx, p.file, r.Release.Counter) }
	return s.explain(shipment.Send(ctx, c, v), shipment)
}

// recordVersion notes in the source file that the swarm has its values as this version.
func (s *session) recordVersion(ctx context.Context, applied *configfile.File, version uint64) {
	_, _, err := s.update(ctx, func(f *configfile.File) (*configfile.File, error) {
		if safefile.Missing(s.path) {
			f = applied
		}
		return f.Rebase(version)
	})
	if err != nil {
		s.c.Note("warning: cannot record version %d in %s, so the file will seem out of date: %s", version, s.path, problem.Of(err).Reason)
	}
}

// explain adapts the outcome of a shipment to this command.
func (s *session) explain(err error, shipment *shipping.Shipment) error {
	if o, ok := errors.AsType[problem.Outcome](err); ok && o.Code == api.Halted {
		s.c.Hint("%s still has the values of version %s; correct them before you run %s again", s.path, shipment.Release.Version, s.command("config apply"))
	}
	p, ok := errors.AsType[*api.Problem](err)
	if !ok {
		return err
	}
	adapted := *p
	switch why := cause.Of(p); why.Code {
	case cause.SignaturesMissing:
		adapted.Next = cosign.HandOverHint(why.Detail, s.c.CommandLine)
	case cause.ProvenanceMissing:
		adapted.Next = fmt.Sprintf("commit %s to a git repository without other changes, and apply it on a machine whose builder key the plan accepts", s.path)
	case cause.ShipNeedsQuorum:
		adapted.Next = "when the swarm has quorum (to get one now: starling voters set laptop), run: " + s.c.CommandLine
	default:
		return err
	}
	return &adapted
}
