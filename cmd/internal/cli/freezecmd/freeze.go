package freezecmd

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/problem"
)

// NewFreeze returns "starling freeze".
func NewFreeze(c *cli.Env) *cobra.Command {
	var reason, prepare, from string
	var clear bool
	cmd := &cobra.Command{
		Use:     "freeze",
		Aliases: []string{"halt"},
		Short:   "Freeze all updates immediately (does not stop motors)",
		Long: `Freeze all updates until you run "starling freeze --clear". A robot that
receives the freeze does not download or activate new releases.

A freeze needs no quorum. Robots forward it to every member that they can reach,
even if their node or your node is not running.

A freeze is NOT a safety function and does not replace an emergency stop button.
Motors and programs keep running. To roll back a release, use "starling
rollback", which also works during a freeze.

--prepare writes a freeze file for a USB drive, and does not freeze updates. The
file holds freeze commands that are signed in advance, and is valid for a year.
Anyone who has the file can freeze updates from any robot with --from, without a
key or passphrase. The file allows nothing else.`,
		Example: `  starling freeze --reason "smoke in hall 2"
  starling freeze --clear
  sudo starling freeze --from /media/stick/freeze.json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			prepares, uses := cmd.Flags().Changed("prepare"), cmd.Flags().Changed("from")
			switch err := intervene.CheckFreezeReason(reason); {
			case err != nil:
				return err
			case clear && (prepares || uses) || prepares && uses:
				return problem.Usage("--clear, --prepare and --from cannot be combined")
			case prepares:
				return prepareFreezes(c, prepare, reason)
			case uses:
				return freezeFrom(cmd.Context(), c, from, reason)
			}
			if clear {
				return intervene.Unfreeze(cmd.Context(), c, reason)
			}
			return intervene.Freeze(cmd.Context(), c, reason)
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason to show with the freeze, at most 100 bytes")
	cmd.Flags().BoolVar(&clear, "clear", false, "clear the freeze, so that updates resume")
	cmd.Flags().StringVar(&prepare, "prepare", "", "write a freeze `file` that is valid for a year, without freezing now")
	cmd.Flags().StringVar(&from, "from", "", "freeze using a `file` from --prepare instead of a key")
	return cmd
}
