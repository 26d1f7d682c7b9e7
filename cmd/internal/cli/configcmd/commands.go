package configcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/settingsbuild"
	"github.com/starling-swarm/starling/cmd/internal/flagrules"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/operator"
)

// A session is one command's access to the swarm and to the source file.
type session struct {
	*settingsbuild.Source
	c *cli.Env
	v *operator.Operator
}

// withSession defines --file on cmd, and makes cmd call run with a connection to the agent.
func withSession(c *cli.Env, cmd *cobra.Command, run func(ctx context.Context, s *session, args []string) error) *cobra.Command {
	var file string
	cmd.Flags().StringVarP(&file, "file", "f", "", "the configuration's source `file` (default $"+swarmdir.FleetConfigVariable+", or "+swarmdir.FleetConfigFile+" in the swarm's directory)")
	flagrules.RequireValue(cmd.Flags().Lookup("file"))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if _, err := c.Home(); err != nil {
			return err
		}
		v, err := cli.CatchUp(cmd.Context(), c)
		if err != nil {
			return err
		}
		source, err := settingsbuild.Open(c, v, file)
		if err != nil {
			return err
		}
		return run(cmd.Context(), &session{source, c, v}, args)
	}
	return cmd
}

// NewConfig returns "starling config".
func NewConfig(c *cli.Env) *cobra.Command {
	return cli.Group("config", "Give settings to the robots' programs",
		configSet(c), configImport(c), configShow(c), configApply(c), configPull(c), configUnset(c), configDiff(c), configChange(c))
}

// NewSecret returns "starling secret".
func NewSecret(c *cli.Env) *cobra.Command {
	return cli.Group("secret", "Give encrypted passwords and tokens to the robots' programs",
		secretSet(c), secretRm(c), secretSeal(c))
}

func configPull(c *cli.Env) *cobra.Command {
	var ours, theirs bool
	cmd := &cobra.Command{
		Use:   "pull",
		Short: "Merge the swarm's settings into the source file",
		Long: `Bring the swarm's settings and encrypted secrets into the source file, or create
the file from them. The command takes the version that is rolling out, or else
the active version. It keeps your comments and unapplied edits, and needs no key.

If the file and the swarm have both changed a value, the command lists the
conflicts and changes nothing. Select a side with --ours or --theirs. Changes
that do not conflict are merged in either case.

If the file is based on a version that was rolled back, the command removes the
changes of that version from the file, unless you add --ours.`,
		Example: `  starling config pull
  starling config pull --theirs
  starling config pull -f deploy/fleet-config.yaml --json`,
		Args: cobra.NoArgs,
	}
	cmd.Flags().BoolVar(&ours, "ours", false, "in a conflict, keep the file's value")
	cmd.Flags().BoolVar(&theirs, "theirs", false, "in a conflict, take the swarm's value")
	return withSession(c, cmd, func(ctx context.Context, s *session, _ []string) error {
		switch {
		case ours && theirs:
			return problem.Usage("--ours and --theirs cannot be used together")
		case ours:
			return s.Pull(ctx, settingsbuild.Ours)
		case theirs:
			return s.Pull(ctx, settingsbuild.Theirs)
		}
		return s.Pull(ctx, settingsbuild.Refuse)
	})
}

func configDiff(c *cli.Env) *cobra.Command {
	return withSession(c, &cobra.Command{
		Use:   "diff",
		Short: "Check the source file, and compare it with the active configuration",
		Long: `Check the source file of the fleet configuration, and show what "starling config
apply" would change. The command needs no key and signs nothing. It never
shows the value of a secret.

The values of one variable for many robots share a row. To see them all, add -v.`,
		Example: `  starling config diff
  starling config diff -v
  starling config diff -f deploy/fleet-config.yaml --json`,
		Args: cobra.NoArgs,
	}, func(ctx context.Context, s *session, _ []string) error { return s.Diff(ctx) })
}
