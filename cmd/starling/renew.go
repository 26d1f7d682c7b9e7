package main

import (
	"context"
	"crypto/ed25519"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// renewed is what key renew did.
type renewed struct {
	Schema       string    `json:"schema"`
	Expires      time.Time `json:"expires"`
	OwnerExpires time.Time `json:"owner_expires"` // of what the owner's key signs
	Published    bool      `json:"published"`     // the voters have it
	Text         string    `json:"text"`
}

func (c *cli) keyRenew() *cobra.Command {
	var today string
	cmd := &cobra.Command{
		Use:   "renew",
		Short: "Renew the trust metadata before it expires, or after",
		Long: `Sign the trust metadata anew: for 30 days with the operator's key, and with the owner's for a
year when that is due in two months or less. Every release signed does the same. Rollouts do
not wait for it; what has expired only no longer says that it is the newest.

With --today it also mends what was signed by a wrong clock. Say today's date, which this
machine's clock must know too: whatever carries a later time is signed again, with the owner's
key, and the swarm is started anew with the right one; nothing else changes.`,
		Example: `  starling key renew
  starling key renew --today 2027-03-01
  starling key renew --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return c.renew(cmd.Context(), today) },
	}
	cmd.Flags().StringVar(&today, "today", "", "today's `DATE`, such as 2027-03-01, if the swarm and this machine's clock disagree")
	return cmd
}

// ownerSoon is how long before its expiry the owner's part is renewed.
const ownerSoon = 60 * 24 * time.Hour

func (c *cli) renew(ctx context.Context, today string) error {
	now := time.Now()
	if today != "" {
		date, err := human.Date(today, now)
		if err != nil {
			return usageError("--today " + err.Error())
		}
		if !strings.ContainsAny(today, "0123456789") { // "today" agrees with any clock
			return usageError("--today confirms this machine's clock: write the date, such as 2027-03-01")
		}
		today = date.Format(time.DateOnly)
	}
	if today != "" && today != day(now) {
		return problem(api.Usage, "set the clock first: sudo timedatectl set-ntp true", "--today %s: this machine's clock says %s", today, day(now))
	}
	h, err := c.home()
	if err != nil {
		return err
	}
	base, cl, err := c.trustBase(ctx, h)
	if err != nil {
		return err
	}
	var s *node.Status
	if cl != nil {
		defer cl.Close()
		if s, err = cl.Status(ctx); err != nil {
			return err
		}
	}
	set, err := trust.Open(manifest.Sum(base.Roots[0]), base, nil, time.Time{})
	if err != nil {
		return err
	}
	if today == "" {
		if now, err = c.today(now, set, s); err != nil {
			return err
		}
	}
	next, err := c.resign(h, base, set, now, today != "")
	if err != nil {
		return err
	}
	if set, err = trust.Open(set.Root(), next, nil, time.Time{}); err != nil {
		return err
	}
	out := &renewed{Schema: "starling.renewed/v1", Expires: set.Expires(), OwnerExpires: set.OwnerExpires(), Text: "the agent does not run, and learns of it with the next release that is signed here"}
	if cl != nil {
		done, err := c.newOperator(cl).Publish(ctx, next)
		if err != nil {
			return olderAgent(err, "/v1/publish")
		}
		out.Published, out.Text = done.Published, done.Text
		if today != "" {
			if err := c.correctSwarmTime(ctx, cl, s, now); err != nil {
				return err
			}
		}
	}
	if err := writeFile(h.path("trust"), next.Encode(), 0o600); err != nil {
		return err
	}
	return c.answer(out, func() {
		c.say("renewed until %s, the owner's part until %s; %s", day(out.Expires), day(out.OwnerExpires), out.Text)
		if out.OwnerExpires.Sub(now) < ownerSoon {
			c.next("put the owner's key at %s and run it again: its part needs that key", h.path("keys", "owner.key"))
		}
	})
}

// resign signs the metadata anew. The owner's part is left as it is if that key is elsewhere,
// unless it is from the future.
func (c *cli) resign(h home, base *trust.Bundle, set *trust.Set, now time.Time, redate bool) (*trust.Bundle, error) {
	operator, err := c.openKey(h, trust.RoleOperator)
	if err != nil {
		return nil, err
	}
	signers := trust.Signers{Operator: []ed25519.PrivateKey{operator}}
	late := redate && set.SignedAt().Sub(now) > clockSlack
	if late || (set.OwnerExpires().Sub(now) < ownerSoon && !missing(h.path("keys", "owner.key"))) {
		owner, err := c.openKey(h, trust.RoleOwner)
		if err != nil {
			return nil, err
		}
		signers.Owner = []ed25519.PrivateKey{owner}
	}
	switch {
	case late:
		return trust.Redate(base, signers, now)
	case len(signers.Owner) > 0:
		return trust.RotateRoot(base, trust.RootChange{}, signers, now)
	}
	return trust.Renew(base, signers, now)
}

// correctSwarmTime begins a generation with the right time, if that of the swarm's orders is later.
func (c *cli) correctSwarmTime(ctx context.Context, cl *api.Client, s *node.Status, now time.Time) error {
	if s.Order == nil || s.Order.Time.Sub(now) <= clockSlack {
		return nil
	}
	c.note("the swarm's orders are dated %s: it is started anew with today's date", day(s.Order.Time))
	_, err := cl.Renew(ctx)
	return err
}
