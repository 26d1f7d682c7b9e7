package freezecmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/cosign"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/operator"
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
			switch err := checkFreezeReason(reason); {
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
				return Unfreeze(cmd.Context(), c, reason)
			}
			return Freeze(cmd.Context(), c, reason)
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason to show with the freeze, at most 100 bytes")
	cmd.Flags().BoolVar(&clear, "clear", false, "clear the freeze, so that updates resume")
	cmd.Flags().StringVar(&prepare, "prepare", "", "write a freeze `file` that is valid for a year, without freezing now")
	cmd.Flags().StringVar(&from, "from", "", "freeze using a `file` from --prepare instead of a key")
	return cmd
}

func checkFreezeReason(reason string) error {
	if len(reason) > 100 {
		return problem.Usage(fmt.Sprintf("--reason is too long: %d bytes, the limit is 100", len(reason)))
	}
	return nil
}

// Freeze freezes all updates, without asking for confirmation. It works even if the local node is
// not running.
func Freeze(ctx context.Context, c *cli.Env, reason string) error {
	if err := checkFreezeReason(reason); err != nil {
		return err
	}
	v, q := c.NewOperator(nil), operator.FreezeRequest{Reason: reason}
	if _, swarm, err := c.OwnNode(); err == nil && c.Addr == "" {
		q.Swarm, q.Send = swarm, c.SendFreeze
	} else if v, err = c.Connect(ctx); err != nil {
		return err
	} else {
		defer v.Client.Close()
	}
	if h, err := c.Home(); err == nil && safefile.Missing(h.KeyFile(trust.RoleOperator)) {
		c.Note("hint: to freeze without a key, use a prepared freeze file: sudo starling freeze --from FILE")
	}
	if _, err := v.Keys.Signer(); err != nil { // return a key error directly, without reportFreeze's diagnosis
		return err
	}
	out, err := v.Freeze(ctx, q)
	return reportFreeze(ctx, c, out, err)
}

// Unfreeze lifts a freeze, so that updates continue. If an unfreeze needs signatures from several
// people, it writes a draft for them to sign instead.
func Unfreeze(ctx context.Context, c *cli.Env, reason string) error {
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	defer v.Client.Close()
	if err := c.Confirm("Clear the freeze and resume updates?"); err != nil {
		return err
	}
	if v.Trust.Roles().EstopClear.Threshold > 1 {
		h, err := c.Home()
		if err != nil {
			return err
		}
		return cosign.DraftUnfreeze(ctx, c, v, h, halt.Token{Format: halt.Format, Swarm: v.Status.Swarm, Reason: reason})
	}
	out, err := v.Unfreeze(ctx, reason)
	return reportFreeze(ctx, c, out, err)
}

// reportFreeze prints the result of a freeze or an unfreeze, or why no robot has received it.
func reportFreeze(ctx context.Context, c *cli.Env, out *node.Halting, err error) error {
	alone := err == nil && len(out.Told) <= 1 // only the local node has received it
	if alone || err != nil && c.LastClient == nil {
		w := c.Revocation(ctx)
		if c.LastClient = nil; w != nil { // keep Execute from checking for revocation again
			return problem.New(api.Refused, w.Next, "NO ROBOT RECEIVED THE COMMAND: %s", w.Text)
		}
	}
	if err != nil {
		return err
	}
	return c.Result(out, func() { PrintResult(c, out) })
}

// PrintResult prints which members have received a freeze or an unfreeze.
func PrintResult(c *cli.Env, out *node.Halting) {
	word := "UPDATES FROZEN"
	if !out.Halted {
		word = "Freeze cleared"
	}
	c.Print("%s: confirmed by %s: %s", word, cli.Plural(len(out.Told), "member"), strings.Join(out.Told, " "))
	if len(out.Unheard) > 0 {
		c.Print("NOT CONFIRMED by %s: %s\nOther members will forward the command when they can reach them.", cli.Plural(len(out.Unheard), "member"), strings.Join(out.Unheard, " "))
	}
	if out.Halted {
		c.Print("Motors and programs KEEP RUNNING. Only updates are stopped.")
		c.Hint("to roll back a release during the freeze, run: starling rollback")
		c.Hint("to resume updates, run: starling freeze --clear")
	}
}
