package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/daemon"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/operator"
)

func (c *cli) freezeCommand() *cobra.Command {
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
				return usageError("want only one of --clear, --prepare and --from")
			case prepares:
				return c.prepareFreezes(prepare, reason)
			case uses:
				return c.freezeFrom(cmd.Context(), from, reason)
			}
			if clear {
				return c.unfreeze(cmd.Context(), reason)
			}
			return c.freeze(cmd.Context(), reason)
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "why, for people; at most 100 bytes")
	cmd.Flags().BoolVar(&clear, "clear", false, "let updates go on")
	cmd.Flags().StringVar(&prepare, "prepare", "", "freeze nothing now: write a year of signed freezes to this `file`")
	cmd.Flags().StringVar(&from, "from", "", "use a `file` that --prepare has written, and no key")
	return cmd
}

// ownNode is the configuration of the node in this machine's home, and its swarm.
func (c *cli) ownNode() (cfg *config.Config, swarm string, err error) {
	h, err := c.home()
	if err != nil {
		return nil, "", err
	}
	file, err := h.config()
	if err != nil {
		return nil, "", err
	}
	if cfg, err = config.Load(file, os.Environ()); err != nil {
		var also error
		if cfg, also = config.Load(daemon.LastGood(file), os.Environ()); also != nil {
			return nil, "", err
		}
	}
	swarm, err = node.SwarmOf(cfg.Dir)
	return cfg, swarm, err
}

// giveOut brings a halt to the swarm, by all ways that there are from here.
func (c *cli) giveOut(ctx context.Context, token []byte) (*node.Halting, error) {
	if cfg, _, err := c.ownNode(); err == nil && c.addr == "" {
		return daemon.Halt(ctx, cfg, token)
	}
	cl, err := c.client()
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	return cl.Halt(ctx, token)
}

func checkFreezeReason(reason string) error {
	if len(reason) > 100 {
		return usageError(fmt.Sprintf("--reason has %d bytes, the limit is 100", len(reason)))
	}
	return nil
}

// freeze freezes all updates, without asking for confirmation. It needs no running agent.
func (c *cli) freeze(ctx context.Context, reason string) error {
	if err := checkFreezeReason(reason); err != nil {
		return err
	}
	v, q := c.newOperator(nil), operator.FreezeRequest{Reason: reason}
	if _, swarm, err := c.ownNode(); err == nil && c.addr == "" {
		q.Swarm, q.Send = swarm, c.giveOut
	} else if v, err = c.look(ctx); err != nil {
		return err
	} else {
		defer v.Client.Close()
	}
	if h, err := c.home(); err == nil && missing(h.keyFile(operatorRole)) {
		c.note("with a stick that was prepared it needs no key: sudo starling freeze --from FILE")
	}
	if _, err := v.Keys.Signer(); err != nil { // reported as it is, unlike a failure to send
		return err
	}
	out, err := v.Freeze(ctx, q)
	return c.reportFreeze(ctx, out, err)
}

// unfreeze lets updates continue. If several people must sign that, it writes a draft instead.
func (c *cli) unfreeze(ctx context.Context, reason string) error {
	v, err := c.look(ctx)
	if err != nil {
		return err
	}
	defer v.Client.Close()
	if err := c.confirm("Let updates go on?"); err != nil {
		return err
	}
	if v.Trust.Roles().EstopClear.Threshold > 1 {
		h, err := c.home()
		if err != nil {
			return err
		}
		return c.draftUnfreeze(ctx, v, h, halt.Token{Format: halt.Format, Swarm: v.Status.Swarm, Reason: reason})
	}
	out, err := v.Unfreeze(ctx, reason)
	return c.reportFreeze(ctx, out, err)
}

// reportFreeze prints the result of a freeze or an unfreeze, or why no robot has received it.
func (c *cli) reportFreeze(ctx context.Context, out *node.Halting, err error) error {
	alone := err == nil && len(out.Told) <= 1 && len(out.Unheard) > 0 // only the local node has it
	if alone || err != nil && c.asked == nil {
		w := c.outsider(ctx)
		if c.asked = nil; w != nil { // nothing is left to explain
			return problem(api.Refused, w.Next, "NO ROBOT HAS HEARD IT: %s", w.Text)
		}
	}
	if err != nil {
		return err
	}
	return c.answer(out, func() { c.sayFreeze(out) })
}

func (c *cli) sayFreeze(out *node.Halting) {
	word := "UPDATES FROZEN"
	if !out.Halted {
		word = "updates go on"
	}
	c.say("%s: %d members have heard it: %s", word, len(out.Told), strings.Join(out.Told, " "))
	if len(out.Unheard) > 0 {
		c.say("not heard yet, others pass it on: %s", strings.Join(out.Unheard, " "))
	}
	if out.Halted {
		c.say("No motor stops, and what runs goes on.")
		c.next("to take a release back, which works all the same: starling rollback; to go on: starling freeze --clear")
	}
}
