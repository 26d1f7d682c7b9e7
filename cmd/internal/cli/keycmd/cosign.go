package keycmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/cosign"
	"github.com/starling-swarm/starling/cmd/internal/cli/freezecmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/reportcmd"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// CosignResult is the output of "starling key cosign".
type CosignResult struct {
	Schema  string   `json:"schema"`
	File    string   `json:"file"`
	Changes []string `json:"changes"`
	Lacks   string   `json:"lacks,omitempty"` // the missing signatures; absent if the draft can be published
}

func keyCosign(c *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cosign FILE.draft",
		Short: "Sign a draft that needs several signatures",
		Long: `Show every change in a draft, prompt for confirmation, and sign the draft file
with the key on this laptop.

The command needs no agent and no network. A draft contains no secrets, so you
can send it over any channel.`,
		Example: `  starling key cosign nav-1.5.0.star.draft
  starling key cosign keys.draft --dir /media/stick/orchard
  starling key cosign keys.draft --yes --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return runCosign(cmd.Context(), c, args[0]) },
	}
	c.SignerFlag(cmd)
	return cmd
}

func runCosign(ctx context.Context, c *cli.Env, file string) error {
	d, err := cosign.Read(file)
	if err != nil {
		return err
	}
	h, err := c.Home()
	if err != nil {
		return err
	}
	known, err := h.Trust()
	if err != nil {
		return err
	}
	base, err := d.VerifyBase(known)
	if err != nil {
		return err
	}
	r, err := d.Review(base)
	if err != nil {
		return explainOutdated(err, base)
	}
	if r.Missing() != "" {
		if err := c.ConfirmChange(r.Lines, "Sign this draft?"); err != nil {
			return err
		}
		if signed, err := cosign.Sign(ctx, c, h, d, r); err != nil {
			return err
		} else if !signed {
			return problem.New(api.Refused, "send the draft to a person whose signature is missing. To list the keys on this laptop, run: starling key ls", "no key on this laptop can add a missing signature: %s has %s", file, r.Missing())
		}
		if r, err = d.Review(base); err != nil {
			return err
		}
		if err := d.Write(file); err != nil {
			return err
		}
	}
	out := CosignResult{"starling.cosigned/v1", file, r.Lines, r.Missing()}
	return c.Result(out, func() {
		if out.Lacks != "" {
			c.Print("Signed. %s now has %s.", file, out.Lacks)
			c.Hint("send the draft to the next signer, who runs: starling key cosign %s", human.ShellQuote(file))
			return
		}
		c.Print("%s has all required signatures.", file)
		c.Hint("return the draft to its author, or run on an operator's laptop: starling key publish %s", human.ShellQuote(file))
	})
}

// explainOutdated turns trust.ErrDraft into an error that names the last publisher of the metadata.
// It returns other errors unchanged.
func explainOutdated(err error, now *trust.Set) error {
	if !errors.Is(err, trust.ErrDraft) {
		return err
	}
	return problem.New(api.Refused, "run the command that created the draft again, and collect new signatures",
		"the draft is outdated or was modified: it does not match the current trust metadata, which %s published on %s", cmp.Or(now.Publisher(), "an operator"), now.SignedAt().Local().Format("2006-01-02 15:04"))
}

func keyPublish(c *cli.Env) *cobra.Command {
	var stolen bool
	cmd := &cobra.Command{
		Use:   "publish FILE.draft",
		Short: "Publish a draft that has all required signatures",
		Example: `  starling key publish keys.draft
  starling key publish unfreeze.draft
  starling key publish keys.draft --stolen --yes`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return publishDraft(cmd.Context(), c, args[0], stolen) },
	}
	StolenFlag(cmd, &stolen)
	return cmd
}

func publishDraft(ctx context.Context, c *cli.Env, file string, stolen bool) error {
	d, err := cosign.Read(file)
	if err != nil {
		return err
	}
	a, err := BeginChange(ctx, c, stolen)
	if err != nil {
		return err
	}
	defer a.Operator.Client.Close()
	if _, err := d.VerifyBase(a.Operator.Trust); err != nil {
		return err
	}
	if b, err := trust.DecodeBundle(d.Trust); err == nil && bytes.Equal(b.Targets, a.Operator.Trust.Bundle().Targets) {
		return a.finish(ctx, &ChangeResult{Changes: []string{}, Text: "the draft was already published"})
	}
	r, err := d.Review(a.Operator.Trust)
	if err != nil {
		return explainOutdated(err, a.Operator.Trust)
	}
	if lacks := r.Missing(); lacks != "" {
		return problem.New(api.BadSignature, "send the draft to the next signer, who runs: starling key cosign "+human.ShellQuote(file), "nothing was changed: %s has only %s", file, lacks)
	}
	if err := a.confirm(r); err != nil {
		return err
	}
	if len(d.Report) > 0 {
		return reportcmd.Submit(ctx, c, a.Operator, d.Report, file)
	}
	if len(d.Halt) == 0 {
		return a.apply(ctx, d, r)
	}
	out, err := a.Operator.Client.Halt(ctx, d.Halt)
	if _, old := operator.StaleCounter(err, 0); old {
		return problem.New(api.Refused, "check \"starling status\". If updates are still frozen, run: starling freeze --clear", "the draft is outdated: updates were frozen or unfrozen after it was created")
	} else if err != nil {
		return err
	}
	return c.Result(out, func() { freezecmd.PrintResult(c, out) })
}
