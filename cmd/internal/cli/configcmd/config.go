package configcmd

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
)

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
