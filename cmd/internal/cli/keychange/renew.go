package keychange

import (
	"context"
	"crypto/ed25519"
	"errors"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/ownersign"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// RenewResult is the output of "starling key renew".
type RenewResult struct {
	Schema       string    `json:"schema"`
	Expires      time.Time `json:"expires"`
	OwnerExpires time.Time `json:"owner_expires"` // expiry of the metadata signed by the owner key
	Published    bool      `json:"published"`     // the voters have accepted the metadata
	Text         string    `json:"text"`
}

// ownerRenewalWindow is how long before its expiry the owner-signed metadata is renewed.
const ownerRenewalWindow = 60 * 24 * time.Hour

// Renew extends the validity of the trust metadata. today is the value of --today, and may be empty.
func Renew(ctx context.Context, c *cli.Env, today string) error {
	now := time.Now()
	if today != "" {
		date, err := human.Date(today, now)
		if err != nil {
			return problem.Usage("--today " + err.Error())
		}
		if !strings.ContainsAny(today, "0123456789") { // the word "today" would match any clock
			return problem.Usage("invalid --today: expected an explicit date such as 2027-03-01, to confirm this machine's clock")
		}
		today = date.Format(time.DateOnly)
	}
	if today != "" && today != cli.FormatDay(now) {
		return problem.New(api.Usage, "set the clock first: sudo timedatectl set-ntp true", "--today %s does not match this machine's clock, which shows %s", today, cli.FormatDay(now))
	}
	t, err := LoadCurrent(ctx, c)
	if err != nil {
		return err
	}
	h, base, set, cl, s := t.Home, t.Bundle, t.Set, t.Client, t.Status
	if today == "" {
		if now, err = c.SigningTime(now, set, s); err != nil {
			return err
		}
	}
	next, err := resign(ctx, c, h, base, set, now, today != "")
	if err != nil {
		return err
	}
	if set, err = trust.Open(set.Root(), next, nil, time.Time{}); errors.Is(err, trust.ErrUnsigned) && today == "" {
		return draftRenewal(ctx, c)
	} else if err != nil {
		return err
	}
	out := &RenewResult{Schema: "starling.renewed/v1", Expires: set.Expires(), OwnerExpires: set.OwnerExpires(), Text: "not published yet, because the agent is not running. The renewal is published with the next release that is signed on this laptop"}
	if cl != nil {
		done, err := c.NewOperator(cl).Publish(ctx, next)
		if err != nil {
			return err
		}
		out.Published, out.Text = done.Published, done.Text
		if today != "" {
			if err := correctSwarmTime(ctx, c, cl, s, now); err != nil {
				return err
			}
		}
	}
	if err := safefile.Write(h.Path("trust"), next.Encode(), 0o600); err != nil {
		return err
	}
	return c.Result(out, func() {
		c.Print("Renewed the trust metadata until %s (owner-signed part: until %s).\nStatus: %s.", cli.FormatDay(out.Expires), cli.FormatDay(out.OwnerExpires), out.Text)
		if out.OwnerExpires.Sub(now) < ownerRenewalWindow {
			c.Hint("the owner-signed part expires soon. To renew it, copy the owner key to %s and run the command again", h.KeyFile(trust.RoleOwner))
		}
	})
}

// draftRenewal writes a draft of the renewal, for the other owners who must sign it.
func draftRenewal(ctx context.Context, c *cli.Env) error {
	a, err := Begin(ctx, c, false)
	if err != nil {
		return err
	}
	a.renewRoot = true
	return a.propose(ctx)
}

// resign renews the signatures of the trust metadata. It always renews the operator-signed part. If
// the owner-signed part expires within ownerRenewalWindow and the owner key is present, resign
// renews that part too, and likewise if a member cannot verify its signature. If redate is set and the
// metadata is dated in the future, resign signs it again with the current time, which requires the
// owner key.
func resign(ctx context.Context, c *cli.Env, h swarmdir.Dir, base *trust.Bundle, set *trust.Set, now time.Time, redate bool) (*trust.Bundle, error) {
	operator, err := c.Keys().Open(h, trust.RoleOperator)
	if err != nil {
		return nil, err
	}
	signers := trust.Signers{Operator: []ed25519.PrivateKey{operator}}
	late := redate && set.SignedAt().Sub(now) > cli.ClockSlack
	hasOwner := c.Keys().Signer != "" || !safefile.Missing(h.KeyFile(trust.RoleOwner))
	unreadable, err := ownersign.ExcludesMembers(ctx, c, set)
	if err != nil {
		return nil, err
	}
	if !late && !(hasOwner && (unreadable || set.OwnerExpires().Sub(now) < ownerRenewalWindow)) {
		return trust.Renew(base, signers, now)
	}
	if signers.External, err = c.Keys().OpenOwner(ctx, h, set.Owner().Keys); err != nil {
		return nil, err
	}
	var remove []trust.Listed
	if set.Owner().Threshold == 1 { // otherwise the result is a draft
		if remove, err = ownersign.MakeRoom(ctx, c, set, nil); err != nil {
			return nil, err
		}
	}
	return ownersign.Sign(ctx, c, base, signers, func(signers trust.Signers) (*trust.Bundle, error) {
		roomy, err := trust.Replace(base, remove, nil, signers, now)
		switch {
		case err != nil:
			return nil, err
		case late:
			return trust.Redate(roomy, signers, now)
		}
		return trust.RotateRoot(roomy, trust.RootChange{}, signers, now)
	})
}

// correctSwarmTime checks whether the swarm's orders (the voters' signed decisions) are dated in
// the future. If so, it re-bootstraps the swarm with the current time.
func correctSwarmTime(ctx context.Context, c *cli.Env, cl *api.Client, s *node.Status, now time.Time) error {
	if s.Order == nil || s.Order.Time.Sub(now) <= cli.ClockSlack {
		return nil
	}
	c.Note("The swarm state has a future date (%s). Re-bootstrapping the swarm with today's date.", cli.FormatDay(s.Order.Time))
	_, err := cl.Renew(ctx)
	return err
}
