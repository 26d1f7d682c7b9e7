package configcmd

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/cli/settingsbuild"
	"github.com/starling-swarm/starling/cmd/internal/problem"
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
	var detach, overwrite bool
	cmd := &cobra.Command{
		Use:   "apply",
		Short: "Sign the settings and secrets, and roll them out",
		Long: `Show how the source file differs from the active configuration, show the rollout
plan, and ask for confirmation. Then sign the configuration with the owner key,
and roll it out like a release: canaries first, with health checks and rollback.
Only programs whose values change restart. The canaries are among those robots.

If the swarm has a newer version than the file, the command first merges that
version into the file. If the changes conflict, it lists them and stops, even
with --yes; see "starling config pull".

The default plan is much shorter than that of a release. A change for one robot is
complete when that robot has passed its trial. If your previous change is still
rolling out, the new version replaces that rollout.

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
	k.ForSettings()
	for _, f := range unusableFlags {
		cmd.Flags().Lookup(f[0]).Hidden = true
	}
	cmd.Flags().StringVar(&k.File, "plan", "", "read plan flags from `FILE.yaml`; to create the file, use rollout plan --write")
	cmd.Flags().BoolVar(&detach, "detach", false, "exit when the rollout has started, without showing its progress")
	cmd.Flags().BoolVar(&overwrite, "overwrite", false, "apply the file as it is, even if that undoes changes that it is not based on")
	return withSession(c, cmd, func(ctx context.Context, s *session, _ []string) error {
		if err := checkPlanFlags(k); err != nil {
			return err
		}
		return s.apply(ctx, k, detach, overwrite)
	})
}

// checkPlanFlags reads the plan file, and rejects the flags that do not apply. A plan file that is
// shared with releases may demand lockfiles and capabilities, which a configuration does not have.
func checkPlanFlags(k *planflags.Flags) error {
	flags := k.Cmd.Flags()
	typedRequires := flags.Changed("requires")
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

func (s *session) apply(ctx context.Context, k *planflags.Flags, detach, overwrite bool) error {
	continues, err := s.Continues(ctx)
	if err != nil {
		return err
	}
	k.Replace = continues || k.Replace && s.v.Swarm().OpenRollout(fleetconfig.Component) != nil
	if err := k.ReplaceImmediate(ctx, s.c, s.v); err != nil {
		return err
	}
	check := func() error {
		return cmp.Or(s.v.CheckBootstrapped(), s.v.CheckCanStart(fleetconfig.Component, k.Replace), s.v.CheckLevel(k.Selection, k.Metrics != ""))
	}
	p, err := s.Prepare(ctx, settingsbuild.Options{Check: check, Report: true, Overwrite: overwrite})
	if err != nil || p == nil {
		return err
	}
	planflags.NotePreset(s.c, k)
	k.Affect(p.Affected)
	p.Shipment.Plan, p.Shipment.Detach = k, detach
	p.Shipment.Started = func(*node.RolloutView) { p.Record(ctx) }
	return p.Explain(p.Shipment.Send(ctx, s.c, s.v))
}
