package configcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/settingsbuild"
	"github.com/starling-swarm/starling/cmd/internal/flagrules"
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
		v, err := c.Connect(cmd.Context())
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
		configSet(c), configImport(c), configShow(c), configApply(c), configUnset(c), configDiff(c))
}

// NewSecret returns "starling secret".
func NewSecret(c *cli.Env) *cobra.Command {
	return cli.Group("secret", "Give encrypted passwords and tokens to the robots' programs",
		secretSet(c), secretRm(c), secretSeal(c))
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
