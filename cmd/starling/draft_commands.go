package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

// cosigned is what key cosign did.
type cosigned struct {
	Schema  string   `json:"schema"`
	File    string   `json:"file"`
	Changes []string `json:"changes"`
	Lacks   string   `json:"lacks,omitempty"` // absent: it can be published
}

func (c *cli) keyCosign() *cobra.Command {
	return &cobra.Command{
		Use:   "cosign FILE.draft",
		Short: "Add your signature to what several must sign",
		Long: `Show all that a draft changes, ask, and add the signature of the key here to the file.
It needs neither an agent nor a network. A draft holds no secret: send it any way.`,
		Example: `  starling key cosign nav-1.5.0.star.draft
  starling key cosign keys.draft --dir /media/stick/orchard
  starling key cosign keys.draft --yes --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return c.cosign(args[0]) },
	}
}

func (c *cli) cosign(file string) error {
	d, err := readDraft(file)
	if err != nil {
		return err
	}
	h, err := c.home()
	if err != nil {
		return err
	}
	known, err := h.keptSet()
	if err != nil {
		return err
	}
	base, err := d.base(known)
	if err != nil {
		return err
	}
	r, err := d.review(base)
	if err != nil {
		return outdated(err, base)
	}
	if r.lacks() != "" {
		if err := c.confirmChange(r.lines, "Sign this?"); err != nil {
			return err
		}
		if signed, err := c.signDraft(h, d, r); err != nil {
			return err
		} else if !signed {
			return problem(api.Refused, "send it to them; starling key ls shows the keys here", "no key here can add to %s: it has %s", file, r.lacks())
		}
		if r, err = d.review(base); err != nil {
			return err
		}
		if err := d.write(file); err != nil {
			return err
		}
	}
	out := cosigned{"starling.cosigned/v1", file, r.lines, r.lacks()}
	return c.answer(out, func() {
		if out.Lacks != "" {
			c.say("signed: %s has %s", file, out.Lacks)
			c.next("there: starling key cosign %s", human.ShellQuote(file))
			return
		}
		c.say("%s has all the signatures that it needs", file)
		c.next("send it back to who made it, or on an operator's laptop: starling key publish %s", human.ShellQuote(file))
	})
}

// confirmChange says what is about to be signed, and asks.
func (c *cli) confirmChange(lines []string, question string) error {
	if !c.json {
		for _, l := range lines {
			c.say("  %s", l)
		}
	}
	return c.confirm(question)
}

// outdated says of a draft that does not fit the metadata who was first.
func outdated(err error, now *trust.Set) error {
	if !errors.Is(err, trust.ErrDraft) {
		return err
	}
	return problem(api.Refused, "type the command that made it again, and collect the signatures anew",
		"the draft does not fit the swarm's keys and releases: %s has published last, on %s; or it was altered", cmp.Or(now.Publisher(), "an operator"), now.SignedAt().Local().Format("2006-01-02 15:04"))
}

func (c *cli) keyPublish() *cobra.Command {
	var stolen bool
	cmd := &cobra.Command{
		Use:   "publish FILE.draft",
		Short: "Give the swarm a draft that enough people have signed",
		Example: `  starling key publish keys.draft
  starling key publish unfreeze.draft
  starling key publish keys.draft --stolen --yes`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return c.publishDraft(cmd.Context(), args[0], stolen) },
	}
	stolenFlag(cmd, &stolen)
	return cmd
}

func (c *cli) publishDraft(ctx context.Context, file string, stolen bool) error {
	d, err := readDraft(file)
	if err != nil {
		return err
	}
	a, err := c.amending(ctx, stolen)
	if err != nil {
		return err
	}
	defer a.v.Client.Close()
	if _, err := d.base(a.v.Trust); err != nil {
		return err
	}
	if b, err := trust.DecodeBundle(d.Trust); err == nil && bytes.Equal(b.Targets, a.v.Trust.Bundle().Targets) {
		return a.settle(ctx, &amended{Changes: []string{}, Text: "the swarm has it already"})
	}
	r, err := d.review(a.v.Trust)
	if err != nil {
		return outdated(err, a.v.Trust)
	}
	if lacks := r.lacks(); lacks != "" {
		return problem(api.BadSignature, "there: starling key cosign "+human.ShellQuote(file), "nothing has changed: %s has %s", file, lacks)
	}
	if err := a.confirm(r); err != nil {
		return err
	}
	if len(d.Report) > 0 {
		return c.submitSealed(ctx, a.v, d.Report, file)
	}
	if len(d.Halt) == 0 {
		return a.enact(ctx, d, r)
	}
	out, err := a.v.Client.Halt(ctx, d.Halt)
	if _, old := operator.StaleCounter(err, 0); old {
		return problem(api.Refused, "starling status; if they are frozen: starling freeze --clear", "somebody has frozen updates, or let them go on, since the draft was made")
	} else if err != nil {
		return err
	}
	return c.answer(out, func() { c.sayFreeze(out) })
}

// draftUnfreeze begins the end of a halt that several must sign.
func (c *cli) draftUnfreeze(ctx context.Context, v *operator.Operator, h home, t halt.Token) error {
	known, err := haltCounter(ctx, v)
	if err != nil {
		return err
	}
	if t.Counter, err = h.nextCounter("halt", known); err != nil {
		return err
	}
	d := newDraft(v.Status.Swarm, v.Trust)
	d.Halt = t.Seal().Encode()
	r, err := c.signedHere(h, d, v.Trust)
	if err != nil {
		return err
	}
	const file = "unfreeze.draft"
	return waitsForOthers(d, r, file, "starling key publish "+human.ShellQuote(file))
}

// haltCounter is that of the newest token which the agent hands on: a stick's is ahead of the clock, and a
// draft cannot be signed again for that. An agent that hands nothing on has 0.
func haltCounter(ctx context.Context, v *operator.Operator) (uint64, error) {
	hand, err := v.Client.Handover(ctx)
	if err != nil {
		return 0, olderAgent(err, "/v1/handover")
	}
	docs, err := join.DecodeMetaReply(hand.Documents)
	if err != nil {
		return 0, err
	}
	var t halt.Token
	if e, err := envelope.Decode(docs.Halt, envelope.Halt); err != nil || e.Open(halt.Format, &t) != nil {
		return 0, nil
	}
	if t.Counter == math.MaxUint64 {
		return 0, operator.ErrCounterExhausted
	}
	return t.Counter, nil
}

// signsAlone reports whether releases are signed here without a draft: by the only owner, or
// by whoever runs a swarm alone and has put that key away.
func (h home) signsAlone(set *trust.Set) (bool, error) {
	if _, err := h.settleKey(ownerRole, set); err != nil {
		return false, err
	}
	mine, err := publicKey(h.keyFile(ownerRole))
	owner := set.Owner()
	return owner.Threshold == 1 && (slices.Contains(owner.Keys, mine) || len(owner.Keys) == 1 && len(set.Operator().Keys) == 1), err
}

// collect is the metadata with a release, once enough owners have signed the draft beside its file. One that
// is of another release, or that others have overtaken, is made anew.
func (c *cli) collect(h home, set *trust.Set, file string, rel *manifest.Release, now time.Time) (*trust.Bundle, error) {
	swarm, err := node.SwarmOf(h.path("node"))
	if err != nil {
		return nil, err
	}
	path := file + ".draft"
	fresh, err := trust.Draft(set.Bundle(), trust.Change{Keyring: set.Keyring(), Releases: []trust.Listed{trust.Listing(rel)}}, now)
	if err != nil {
		return nil, err
	}
	d := newDraft(swarm, set)
	d.Trust = fresh.Encode()
	if !missing(path) {
		if d, err = c.resumed(path, d, set); err != nil {
			return nil, err
		}
	}
	r, err := c.signedHere(h, d, set)
	if err != nil {
		return nil, err
	}
	if r.lacks() != "" {
		return nil, waitsForOthers(d, r, path, "starling release sign "+human.ShellQuote(file))
	}
	operator, err := c.openKey(h, operatorRole)
	if err != nil {
		return nil, err
	}
	b, err := trust.DecodeBundle(d.Trust)
	if err != nil {
		return nil, err
	}
	return trust.Finish(set, b, trust.Signers{Operator: []ed25519.PrivateKey{operator}}, now)
}

// resumed is the draft in a file if it says what fresh says, and else fresh.
func (c *cli) resumed(file string, fresh *draft, set *trust.Set) (*draft, error) {
	d, err := readDraft(file)
	if err != nil {
		return nil, err
	}
	want, err := fresh.review(set)
	if err != nil {
		return nil, err
	}
	r, err := d.review(set)
	switch {
	case errors.Is(err, trust.ErrDraft):
		c.note("%s does not fit any more, for %s has published since: it is made anew", file, cmp.Or(set.Publisher(), "an operator"))
	case err != nil:
		return nil, err
	case !slices.Equal(r.lines, want.lines):
		c.note("%s is about something else: it is made anew", file)
	default:
		return d, nil
	}
	return fresh, nil
}
