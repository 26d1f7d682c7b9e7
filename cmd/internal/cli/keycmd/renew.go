package keycmd

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
)

// NewRenew returns "starling key renew".
func NewRenew(c *cli.Env) *cobra.Command {
	var today string
	cmd := &cobra.Command{
		Use:   "renew",
		Short: "Extend the expiry date of the trust metadata",
		Long: `Sign the trust metadata again to extend its expiry date. The operator key renews
its part for 30 days. If the owner-signed part expires within two months, the
owner key renews that part for a year. Signing a release also renews the
metadata.

Expired metadata does not block rollouts. Robots only lose the assurance that
their metadata is the latest version.

Use --today to repair metadata that was signed with a wrong clock. Give today's
date, which must match this machine's clock. Metadata with a later date is
signed again with the owner key, and the swarm is re-bootstrapped with the
correct date. Nothing else changes.`,
		Example: `  starling key renew
  starling key renew --today 2027-03-01
  starling key renew --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return keychange.Renew(cmd.Context(), c, today) },
	}
	cmd.Flags().StringVar(&today, "today", "", "confirm today's `DATE`, such as 2027-03-01, if the swarm's date differs from this machine's clock")
	return cmd
}
