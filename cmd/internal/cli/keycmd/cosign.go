package keycmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/cosign"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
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
		return keychange.ExplainOutdated(err, base)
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

func keyPublish(c *cli.Env) *cobra.Command {
	var stolen bool
	cmd := &cobra.Command{
		Use:   "publish FILE.draft",
		Short: "Publish a draft that has all required signatures",
		Example: `  starling key publish keys.draft
  starling key publish unfreeze.draft
  starling key publish keys.draft --stolen --yes`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return keychange.Publish(cmd.Context(), c, args[0], stolen)
		},
	}
	keychange.StolenFlag(cmd, &stolen)
	return cmd
}
