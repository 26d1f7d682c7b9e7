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
		Short:   "Freeze all updates within reach, at once; it stops no motor",
		Long: `Freeze updates: no robot that hears it fetches or starts anything new. Nobody has to
agree, and robots pass it on to all that they reach, also where their node or yours does
not run. It is no safety function, and replaces no emergency stop button: motors and
programs go on. To take back what runs, also while updates are frozen: starling rollback.
It lasts until --clear.

--prepare writes a file for a stick, with a signed freeze for each day of a year. With
--from, whoever has it can freeze updates on any robot, without key or passphrase, and can
do nothing else.`,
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
				return problem.Usage("want only one of --clear, --prepare and --from")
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
	cmd.Flags().StringVar(&reason, "reason", "", "why, for people; at most 100 bytes")
	cmd.Flags().BoolVar(&clear, "clear", false, "let updates go on")
	cmd.Flags().StringVar(&prepare, "prepare", "", "freeze nothing now: write a year of signed freezes to this `file`")
	cmd.Flags().StringVar(&from, "from", "", "use a `file` that --prepare has written, and no key")
	return cmd
}

func checkFreezeReason(reason string) error {
	if len(reason) > 100 {
		return problem.Usage(fmt.Sprintf("--reason has %d bytes, the limit is 100", len(reason)))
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
		c.Note("with a stick that was prepared it needs no key: sudo starling freeze --from FILE")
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
	if err := c.Confirm("Let updates go on?"); err != nil {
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
			return problem.New(api.Refused, w.Next, "NO ROBOT HAS HEARD IT: %s", w.Text)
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
		word = "updates go on"
	}
	c.Print("%s: %d members have heard it: %s", word, len(out.Told), strings.Join(out.Told, " "))
	if len(out.Unheard) > 0 {
		c.Print("not heard yet, others pass it on: %s", strings.Join(out.Unheard, " "))
	}
	if out.Halted {
		c.Print("No motor stops, and what runs goes on.")
		c.Hint("to take a release back, which works all the same: starling rollback; to go on: starling freeze --clear")
	}
}
