package keycmd

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
)

func keyMerge(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "merge",
		Short: "Merge trust metadata that was changed in two places",
		Long: `Combine the releases, withdrawals and changes of keys that owners have signed
while they were apart. Run it when "starling status" names it. The command shows
the changes, and needs the owner key but no quorum.

A key that either side has removed stays removed. If two releases have the same
version or release counter, the release that the swarm uses stays.`,
		Example: `  starling key merge
  starling key merge --yes
  starling key merge --yes --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return keychange.Merge(cmd.Context(), c) },
	}
}
