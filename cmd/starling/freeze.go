package main

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/daemon"
	"github.com/starling-swarm/starling/node/halt"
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
			switch {
			case len(reason) > 100:
				return usageError(fmt.Sprintf("--reason has %d bytes, the limit is 100", len(reason)))
			case clear && (prepares || uses) || prepares && uses:
				return usageError("want only one of --clear, --prepare and --from")
			case prepares:
				return c.prepareFreezes(prepare, reason)
			case uses:
				return c.freezeFrom(cmd.Context(), from, reason)
			}
			return c.freeze(cmd.Context(), !clear, reason)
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

func (c *cli) freeze(ctx context.Context, halted bool, reason string) error {
	var v *view
	_, swarm, err := c.ownNode()
	if err != nil || c.addr != "" || !halted { // else nothing waits for the agent
		if v, err = c.look(ctx); err != nil {
			return err
		}
		defer v.close()
		swarm = v.status.Swarm
	}
	if !halted { // a stop does not ask
		if err := c.confirm("Let updates go on?"); err != nil {
			return err
		}
	}
	h, err := c.home()
	if err != nil {
		return err
	}
	if halted && missing(h.path("keys", "operator.key")) {
		c.note("with a stick that was prepared it needs no key: sudo starling freeze --from FILE")
	}
	if halted && reason == "" { // robots put it into their sentences
		reason = "no reason was given"
	}
	t := halt.Token{Format: halt.Format, Swarm: swarm, Halted: halted, Reason: reason}
	if !halted && v.trust.Roles().EstopClear.Threshold > 1 {
		return c.draftUnfreeze(ctx, v, h, t)
	}
	key, err := c.openKey(h, "operator")
	if err != nil {
		return err
	}
	out, err := c.sendFreeze(ctx, v, h, key, t)
	alone := err == nil && len(out.Told) <= 1 && len(out.Unheard) > 0 // only the node here has it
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

// sendFreeze gives out a halt, or the end of the halt that v shows. It is never refused for
// what clocks say; but a halt that has come since is not ended unseen. For a halt v may be nil.
func (c *cli) sendFreeze(ctx context.Context, v *view, h home, key ed25519.PrivateKey, t halt.Token) (out *node.Halting, err error) {
	again := false
	err = c.signWithCounter(h, "halt", func(n uint64) error {
		if again && !t.Halted {
			s, err := v.client.Status(ctx)
			if err != nil {
				return err
			}
			if s.Halted && v.status.Halted && s.Halt != v.status.Halt {
				return problem(api.Refused, "when that is safe too: starling freeze --clear", "somebody has frozen updates again: %s", s.Halt)
			}
		}
		again, t.Counter = true, n
		send := c.giveOut
		if v != nil {
			send = v.client.Halt
		}
		out, err = send(ctx, t.Seal().Sign(key).Encode())
		return err
	})
	return out, err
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
