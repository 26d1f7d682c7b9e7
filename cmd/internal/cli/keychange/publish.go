package keychange

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/cosign"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// Publish submits a draft that has enough signatures.
func Publish(ctx context.Context, c *cli.Env, file string, stolen bool) error {
	d, err := cosign.Read(file)
	if err != nil {
		return err
	}
	a, err := Begin(ctx, c, stolen)
	if err != nil {
		return err
	}
	if _, err := d.VerifyBase(a.Operator.Trust); err != nil {
		return err
	}
	if b, err := trust.DecodeBundle(d.Trust); err == nil && bytes.Equal(b.Targets, a.Operator.Trust.Bundle().Targets) {
		return a.finishKnownDraft(ctx)
	}
	r, err := d.Review(a.Operator.Trust)
	if err != nil {
		return ExplainOutdated(err, a.Operator.Trust)
	}
	if lacks := r.Missing(); lacks != "" {
		return problem.New(api.BadSignature, "send the draft to the next signer, who runs: starling key cosign "+human.ShellQuote(file), "nothing was changed: %s has only %s", file, lacks)
	}
	if stolen && len(r.People.Retired) > len(a.people.Retired) {
		c.Warn("the draft was made without --stolen, so revocations and rollbacks by the removed key stay in force")
		c.Hint("to end them, repeat the command that made the draft with --stolen")
	}
	if err := a.confirm(r); err != nil {
		return err
	}
	if len(d.Report) > 0 {
		return cosign.SubmitReport(ctx, c, a.Operator, d.Report, file)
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
	return c.Result(out, func() { intervene.PrintFreeze(c, out) })
}

// finishKnownDraft prints the result for a draft that the node already has. If the draft is a merge, the
// voters may still lack it.
func (a *Change) finishKnownDraft(ctx context.Context) error {
	all, err := a.Operator.Client.Releases(ctx)
	if err != nil {
		return err
	}
	out := &Result{Changes: []string{}, Text: "the draft was already published"}
	if !all.Trust.Published {
		out.Text, out.Pending = "this laptop already has the draft, but has not seen the voters accept it yet", true
	}
	return a.finish(ctx, out)
}

// ExplainOutdated turns trust.ErrDraft into an error that names the last publisher of the metadata.
// It returns other errors unchanged.
func ExplainOutdated(err error, now *trust.Set) error {
	if !errors.Is(err, trust.ErrDraft) {
		return err
	}
	return problem.New(api.Refused, "run the command that created the draft again, and collect new signatures",
		"the draft is outdated or was modified: it does not match the current trust metadata, which %s published on %s", cmp.Or(now.Publisher(), "an operator"), now.SignedAt().Local().Format("2006-01-02 15:04"))
}

// Current is the newest trust metadata on this machine: that of the local node or, if the node is
// unreachable, the copy in the swarm directory.
type Current struct {
	Home   swarmdir.Dir
	Bundle *trust.Bundle
	Set    *trust.Set
	Client *api.Client  // nil if the node is unreachable
	Status *node.Status // nil if the node is unreachable
}

// LoadCurrent returns the newest trust metadata.
func LoadCurrent(ctx context.Context, c *cli.Env) (t *Current, err error) {
	t = &Current{}
	if t.Home, err = c.Home(); err != nil {
		return nil, err
	}
	if t.Client, err = c.Client(); err != nil {
		return nil, err
	}
	v, err := cli.CatchUp(ctx, c)
	if problem.HasCode(err, api.Unreachable) {
		t.Client = nil
		t.Set, err = t.Home.Trust()
	} else if err == nil {
		t.Set, t.Status = v.Trust, v.Status
	}
	if err != nil {
		return nil, err
	}
	t.Bundle = t.Set.Bundle()
	return t, nil
}

// mergeAttempts limits the attempts at a merge that conflicts with concurrent changes.
const mergeAttempts = 3

// Merge merges the trust metadata of split histories. It starts again if the metadata changes meanwhile,
// because the laptop's own node renews it during a split. Each attempt needs its own confirmation.
func Merge(ctx context.Context, c *cli.Env) error {
	for attempt := 1; ; attempt++ {
		err := mergeOnce(ctx, c)
		if attempt == mergeAttempts || !errors.Is(err, node.ErrOvertaken) {
			return err
		}
		c.Note("the swarm changed before the merge was applied; merging again")
	}
}

func mergeOnce(ctx context.Context, c *cli.Env) error {
	a, err := Begin(ctx, c, false)
	if err != nil {
		return err
	}
	change, now, err := a.Operator.DraftMerge(ctx, a.now)
	if err != nil {
		return err
	}
	if change == nil {
		return a.finish(ctx, &Result{Changes: []string{}, Text: "this node knows of nothing to merge"})
	}
	a.releases, a.people.Keyring, a.renewRoot, a.now = *change, change.Keyring, change.RenewRoot, now
	return a.propose(ctx)
}
