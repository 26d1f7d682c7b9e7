package intervene

import (
	"context"
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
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

// CheckFreezeReason returns an error if the reason of a freeze is too long.
func CheckFreezeReason(reason string) error {
	if len(reason) > 100 {
		return problem.Usage(fmt.Sprintf("--reason is too long: %d bytes, the limit is 100", len(reason)))
	}
	return nil
}

// Freeze freezes all updates, without asking for confirmation. It works even if the local node is
// not running.
func Freeze(ctx context.Context, c *cli.Env, reason string) error {
	if err := CheckFreezeReason(reason); err != nil {
		return err
	}
	v, q := c.NewOperator(nil), operator.FreezeRequest{Reason: reason}
	if _, swarm, err := c.OwnNode(); err == nil && c.Addr == "" {
		q.Swarm, q.Send = swarm, c.SendFreeze
	} else if v, err = c.Connect(ctx); err != nil {
		return err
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
	if alone || err != nil && !cli.Connected(c) {
		w := c.Revocation(ctx)
		if cli.Disconnect(c); w != nil { // keep Execute from checking for revocation again
			return problem.New(api.Refused, w.Next, "NO ROBOT RECEIVED THE COMMAND: %s", w.Text)
		}
	}
	if err != nil {
		return err
	}
	return c.Result(out, func() { PrintFreeze(c, out) })
}

// PrintFreeze prints which members have received a freeze or an unfreeze.
func PrintFreeze(c *cli.Env, out *node.Halting) {
	word := "UPDATES FROZEN"
	if !out.Halted {
		word = "Freeze cleared"
	}
	c.Print("%s: confirmed by %s: %s", word, human.Count(len(out.Told), "member"), strings.Join(out.Told, " "))
	if len(out.Unheard) > 0 {
		c.Print("NOT CONFIRMED by %s: %s\nOther members will forward the command when they can reach them.", human.Count(len(out.Unheard), "member"), strings.Join(out.Unheard, " "))
	}
	if out.Halted {
		c.Print("Motors and programs KEEP RUNNING. Only updates are stopped.")
		c.Hint("to roll back a release during the freeze, run: starling rollback")
		c.Hint("to resume updates, run: starling freeze --clear")
	}
}
