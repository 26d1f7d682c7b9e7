package keycmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
)

// PasswdResult is the output of "starling key passwd".
type PasswdResult struct {
	Schema string   `json:"schema"`
	Files  []string `json:"files"` // in the order in which they were written
}

func keyPasswd(c *cli.Env) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "passwd",
		Short: "Change the passphrase of the keys on this laptop",
		Long: `Encrypt all keys in the "keys" directory with a new passphrase. The keys
themselves do not change, so robots are not affected.

If the command is interrupted, each file has either the old or the new
passphrase. Run the command again to finish.

Backups and copies of the key files keep their old passphrase. If someone may
have a copy and its passphrase, changing the passphrase does not protect you.
Use "starling key rotate --stolen" instead.`,
		Example: `  starling key passwd
  starling key passwd --passphrase-file old.txt --new-passphrase-file new.txt
  starling key passwd --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runPasswd(cmd.Context(), c, file) },
	}
	cmd.Flags().StringVar(&file, "new-passphrase-file", "", "read the new passphrase from `file` (default $STARLING_NEW_PASSPHRASE, or prompt)")
	return cmd
}

func runPasswd(ctx context.Context, c *cli.Env, file string) error {
	h, err := c.Home()
	if err != nil {
		return err
	}
	out := PasswdResult{Schema: "starling.passwd/v1"}
	if out.Files, err = c.Keys().ChangePassphrase(ctx, h, file); err != nil {
		return err
	}
	return c.Result(out, func() {
		c.Print("Changed the passphrase of %s.", strings.Join(out.Files, ", "))
		c.Print("Backups and copies of these files keep their old passphrase.")
	})
}
