package keychange

import (
	"context"

	"github.com/starling-swarm/starling/cmd/internal/cli"
)

// Merge merges the trust metadata of split histories.
func Merge(ctx context.Context, c *cli.Env) error {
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
