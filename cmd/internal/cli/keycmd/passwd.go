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
		Long: `Seal all keys in the folder keys under a new passphrase, which is asked for twice. The keys
stay the same, and no robot needs to know.

If it is cut short each file has the old passphrase or the new one, and the same command
finishes the job. Backups and copies of the files keep the passphrase that they have: if
somebody may have a copy and its passphrase, a new passphrase does not lock them out.`,
		Example: `  starling key passwd
  starling key passwd --passphrase-file old.txt --new-passphrase-file new.txt
  starling key passwd --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runPasswd(cmd.Context(), c, file) },
	}
	cmd.Flags().StringVar(&file, "new-passphrase-file", "", "`file` with the new passphrase (default $STARLING_NEW_PASSPHRASE, or ask twice)")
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
		c.Print("the new passphrase opens %s", strings.Join(out.Files, ", "))
		c.Print("Backups, and copies of these files, keep the passphrase that they have.")
	})
}
