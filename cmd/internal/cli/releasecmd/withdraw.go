package releasecmd

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
)

func releaseWithdraw(c *cli.Env) *cobra.Command {
	var component string
	cmd := &cobra.Command{
		Use:   "withdraw RELEASE...",
		Short: "Revoke the signature of a release, so that it is never installed again",
		Long: `Withdraw signed releases. No rollout or rollback can install them again, not
even with --allow-blocked. This cannot be undone.

Roll a release back first if it is active or being rolled out. Robots that still
run a withdrawn release switch to the active release. Offline robots do so when
they reconnect.` + keychange.DraftHelp,
		Example: `  starling release withdraw 1.5.0
  starling release withdraw models/2026-04 models/2026-05
  starling release withdraw 1.5.0 --yes --json`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return keychange.Withdraw(cmd.Context(), c, args, component)
		},
	}
	cmd.Flags().StringVar(&component, "component", manifest.DefaultComponent, "component that the release belongs to")
	return cmd
}
