package keycmd

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keyagent"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
)

// UnlockResult is the output of "starling key cache".
type UnlockResult struct {
	Schema string    `json:"schema"`
	Roles  []string  `json:"roles"`
	Until  time.Time `json:"until"`
}

// LockResult is the output of "starling key forget".
type LockResult struct {
	Schema      string `json:"schema"`
	WasUnlocked bool   `json:"was_unlocked"`
}

func keyCache(c *cli.Env) *cobra.Command {
	var life string
	var owner bool
	cmd := &cobra.Command{
		Use:     "cache",
		Aliases: []string{"unlock"},
		Short:   "Cache the operator key so that commands need no passphrase",
		Long: `Decrypt the operator key and keep it in the memory of a background process, as
ssh-agent does. Commands such as "starling freeze" then run without prompting
for the passphrase.

The key stays cached until the time is over or you run "starling key forget".
The time also runs while the laptop sleeps. Running this command again prompts
for the passphrase, and replaces the cached keys and their expiry time.

Every program that runs under your user account can read a cached key. The owner
key, which authorizes releases, is cached only if you add --owner.`,
		Example: `  starling key cache
  starling key cache --for 8h
  starling key cache --for 10m --owner`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cacheKeys(cmd.Context(), c, life, owner) },
	}
	cmd.Flags().StringVar(&life, "for", "1h", "keep the key cached for this `duration`, at most 24h")
	cmd.Flags().BoolVar(&owner, "owner", false, "also cache the owner key")
	return cmd
}

func cacheKeys(ctx context.Context, c *cli.Env, life string, owner bool) error {
	d, err := cli.ParseDuration("--for", life)
	if err != nil {
		return err
	}
	if d < time.Second || d > keyagent.MaxTime {
		return problem.Usage(fmt.Sprintf("invalid --for %q: expected a duration such as 10m or 8h, at most %s", life, human.FormatDuration(keyagent.MaxTime)))
	}
	h, err := c.Home()
	if err != nil {
		return err
	}
	out, what := UnlockResult{Schema: "starling.unlocked/v1", Roles: []string{trust.RoleOperator}}, "operator key"
	if owner {
		out.Roles, what = append(out.Roles, trust.RoleOwner), "operator and owner keys"
	}
	var keys []ed25519.PrivateKey
	for _, role := range out.Roles {
		k, err := c.Keys().Unseal(h, role) // require the passphrase, so that a passer-by cannot extend the caching time
		if err != nil {
			return err
		}
		keys = append(keys, k.Key)
	}
	out.Until = time.Now().Add(d).UTC().Truncate(time.Second)
	if err := keystore.Cache(ctx, h, out.Until, "", keys...); err != nil {
		return fmt.Errorf("cannot cache the keys: %w", err)
	}
	return c.Result(out, func() {
		c.Print("Cached the %s until %s. Every program that runs under your user account can read cached keys.", what, out.Until.Local().Format("2006-01-02 15:04"))
		c.Hint("to clear the cache earlier, run: starling key forget")
	})
}

// keyHold returns the hidden command that "starling key cache" runs in the background to hold the
// keys.
func keyHold(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "hold DIRECTORY [LOGIN_DIRECTORY]", Hidden: true, Args: cobra.RangeArgs(1, 2), Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, typed := c.Terminal(); typed {
				return problem.Usage("this internal command is run only by \"starling key cache\"")
			}
			if err := keyagent.Serve(cmd.Context(), args[0], append(args, "")[1], c.In, c.Out); err != nil {
				return err
			}
			return problem.ExitStatus(0) // skip the expiry warnings, which nobody would see
		},
	}
}

func keyForget(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "forget",
		Aliases: []string{"lock"},
		Short:   "Remove cached keys from memory",
		Long: `Remove the keys that "starling key cache" has cached, so that commands prompt
for the passphrase again.

A running "starling agent" keeps its own copy of the operator key, which it
needs to admit robots.`,
		Example: `  starling key forget
  starling key forget --dir ./orchard
  starling key forget --json`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			h, err := c.Home()
			if err != nil {
				return err
			}
			if _, err := os.Stat(h.Path("keys")); err != nil { // a mistyped --dir must not be reported as an empty cache
				return fmt.Errorf("find the keys: %w", err)
			}
			held, err := keyagent.Lock(h.Path("keys"))
			if err != nil {
				return fmt.Errorf("clear the key cache: %w", err)
			}
			return c.Result(LockResult{"starling.locked/v1", held}, func() {
				if held {
					c.Print("Removed the cached keys.")
				} else {
					c.Print("No keys were cached.")
				}
			})
		},
	}
}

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
