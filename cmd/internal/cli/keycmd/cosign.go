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
	return &cobra.Command{
		Use:   "cosign FILE.draft",
		Short: "Add your signature to what several must sign",
		Long: `Show all that a draft changes, ask, and add the signature of the key here to the file.
It needs neither an agent nor a network. A draft holds no secret: send it any way.`,
		Example: `  starling key cosign nav-1.5.0.star.draft
  starling key cosign keys.draft --dir /media/stick/orchard
  starling key cosign keys.draft --yes --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return runCosign(c, args[0]) },
	}
}

func runCosign(c *cli.Env, file string) error {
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
		if err := c.ConfirmChange(r.Lines, "Sign this?"); err != nil {
			return err
		}
		if signed, err := cosign.Sign(c, h, d, r); err != nil {
			return err
		} else if !signed {
			return problem.New(api.Refused, "send it to them; starling key ls shows the keys here", "no key here can add to %s: it has %s", file, r.Missing())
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
			c.Print("signed: %s has %s", file, out.Lacks)
			c.Hint("there: starling key cosign %s", human.ShellQuote(file))
			return
		}
		c.Print("%s has all the signatures that it needs", file)
		c.Hint("send it back to who made it, or on an operator's laptop: starling key publish %s", human.ShellQuote(file))
	})
}

// explainOutdated turns trust.ErrDraft into an error that names the last publisher of the metadata.
// It returns other errors unchanged.
func explainOutdated(err error, now *trust.Set) error {
	if !errors.Is(err, trust.ErrDraft) {
		return err
	}
	return problem.New(api.Refused, "type the command that made it again, and collect the signatures anew",
		"the draft does not fit the swarm's keys and releases: %s has published last, on %s; or it was altered", cmp.Or(now.Publisher(), "an operator"), now.SignedAt().Local().Format("2006-01-02 15:04"))
}

func keyPublish(c *cli.Env) *cobra.Command {
	var stolen bool
	cmd := &cobra.Command{
		Use:   "publish FILE.draft",
		Short: "Give the swarm a draft that enough people have signed",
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
		return a.finish(ctx, &ChangeResult{Changes: []string{}, Text: "the swarm has it already"})
	}
	r, err := d.Review(a.Operator.Trust)
	if err != nil {
		return explainOutdated(err, a.Operator.Trust)
	}
	if lacks := r.Missing(); lacks != "" {
		return problem.New(api.BadSignature, "there: starling key cosign "+human.ShellQuote(file), "nothing has changed: %s has %s", file, lacks)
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
		return problem.New(api.Refused, "starling status; if they are frozen: starling freeze --clear", "somebody has frozen updates, or let them go on, since the draft was made")
	} else if err != nil {
		return err
	}
	return c.Result(out, func() { freezecmd.PrintResult(c, out) })
}
