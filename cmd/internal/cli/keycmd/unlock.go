package keycmd

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keyagent"
	"github.com/starling-swarm/starling/cmd/internal/problem"
)

// UnlockResult is the output of "starling key unlock".
type UnlockResult struct {
	Schema string    `json:"schema"`
	Roles  []string  `json:"roles"`
	Until  time.Time `json:"until"`
}

// LockResult is the output of "starling key lock".
type LockResult struct {
	Schema      string `json:"schema"`
	WasUnlocked bool   `json:"was_unlocked"`
}

func keyUnlock(c *cli.Env) *cobra.Command {
	var life string
	var owner bool
	cmd := &cobra.Command{
		Use:   "unlock",
		Short: "Type the passphrase once for a while, so that a freeze goes out at once",
		Long: `Open the operator's key, and keep it in the memory of a process of its own. Until the time
is over, or starling key lock, commands ask for no passphrase. Time in which the laptop sleeps
counts. Typed again it asks again, and the new time and keys take the place of the old.

Meanwhile every program that runs as you can have the key. The owner's, which says what
may run on robots, stays locked unless you add --owner.`,
		Example: `  starling key unlock
  starling key unlock --for 8h
  starling key unlock --for 10m --owner`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return unlock(cmd.Context(), c, life, owner) },
	}
	cmd.Flags().StringVar(&life, "for", "1h", "for how much `time`, up to 24h")
	cmd.Flags().BoolVar(&owner, "owner", false, "the owner's key too")
	return cmd
}

func unlock(ctx context.Context, c *cli.Env, life string, owner bool) error {
	d, err := cli.ParseDuration("--for", life)
	if err != nil {
		return err
	}
	if d < time.Second || d > keyagent.MaxTime {
		return problem.Usage(fmt.Sprintf("--for %q: want a time such as 10m or 8h, up to %s", life, human.FormatDuration(keyagent.MaxTime)))
	}
	h, err := c.Home()
	if err != nil {
		return err
	}
	out, what := UnlockResult{Schema: "starling.unlocked/v1", Roles: []string{trust.RoleOperator}}, "the operator's key is"
	if owner {
		out.Roles, what = append(out.Roles, trust.RoleOwner), "the operator's and the owner's key are"
	}
	var keys []ed25519.PrivateKey
	for _, role := range out.Roles {
		k, err := c.Keys().Unseal(h, role) // require the passphrase, so that a passer-by cannot extend an unlock
		if err != nil {
			return err
		}
		keys = append(keys, k.Key)
	}
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	folder, err := filepath.Abs(h.Path("keys"))
	if err != nil {
		return err
	}
	out.Until = time.Now().Add(d).UTC().Truncate(time.Second)
	holder := exec.CommandContext(context.WithoutCancel(ctx), self, "key", "hold", folder) // it outlives this command
	if err := keyagent.Start(ctx, holder, folder, out.Until, keys...); err != nil {
		return fmt.Errorf("nothing is unlocked: %w", err)
	}
	return c.Result(out, func() {
		c.Print("%s unlocked until %s, for every program that runs as you", what, out.Until.Local().Format("2006-01-02 15:04"))
		c.Hint("to end it sooner: starling key lock")
	})
}

// keyHold returns the hidden command that "starling key unlock" runs in the background to hold the
// keys.
func keyHold(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "hold FOLDER", Hidden: true, Args: cobra.ExactArgs(1), Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, typed := c.Terminal(); typed {
				return problem.Usage("this is run by starling key unlock")
			}
			if err := keyagent.Serve(cmd.Context(), args[0], c.In, c.Out); err != nil {
				return err
			}
			return problem.ExitStatus(0) // skip the expiry warnings, which nobody would see
		},
	}
}

func keyLock(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "lock",
		Short: "Forget the keys that starling key unlock has opened",
		Long: `End what starling key unlock began: commands ask for the passphrase again. A starling agent
that runs keeps the operator's key, with which it lets robots in.`,
		Example: `  starling key lock
  starling key lock --dir ./orchard
  starling key lock --json`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			h, err := c.Home()
			if err != nil {
				return err
			}
			if _, err := os.Stat(h.Path("keys")); err != nil { // a mistyped --dir must not be reported as locked
				return fmt.Errorf("find the keys: %w", err)
			}
			held, err := keyagent.Lock(h.Path("keys"))
			if err != nil {
				return fmt.Errorf("lock the keys: %w", err)
			}
			return c.Result(LockResult{"starling.locked/v1", held}, func() {
				if held {
					c.Print("the keys are locked")
				} else {
					c.Print("no key was unlocked")
				}
			})
		},
	}
}
