package statecopy

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// A BlockCheck finds out whether this robot's releases are blocked, if the order has no space for all blocks.
// It concerns only releases that are newer than the active ones, because robots leave the others anyway.
type BlockCheck struct {
	Copy *Copy
	// Running returns the committed release of each component.
	Running func() map[string]manifest.Ref
}

// Run checks the releases after each rollout until ctx ends.
func (bc *BlockCheck) Run(ctx context.Context) error {
	var checked progress
	for c := bc.Copy; ; {
		running := bc.Running() // before the view, which then includes the rollouts of these releases
		v := c.Cluster.View()
		var again <-chan time.Time
		if o := v.Order; o != nil && o.Level >= feature.CarriedState && rollout.OmitsBlocks(o) && progressOf(v) != checked {
			if err := bc.check(ctx, v, running); err != nil {
				c.Log.Debug("cannot check whether the running releases are blocked", "err", err)
				again = time.After(c.Cluster.Timing.Pull)
			} else {
				checked = progressOf(v)
			}
		}
		if !v.Await(ctx, again) {
			return nil
		}
	}
}

func (bc *BlockCheck) check(ctx context.Context, v *verified.View, running map[string]manifest.Ref) error {
	releases, err := bc.blocked(ctx, v, running)
	for _, release := range releases {
		err = errors.Join(err, bc.Copy.Cluster.Keeper.OfferBlock(ctx, v, release))
	}
	return err
}

// blocked returns the running releases that the voters have blocked, and that v does not block.
func (bc *BlockCheck) blocked(ctx context.Context, v *verified.View, running map[string]manifest.Ref) ([]manifest.Digest, error) {
	var newer []manifest.Digest
	for name, release := range running {
		if c := v.Order.Component(name); c != nil && release.Counter > c.Active.Counter && !v.Order.Quarantined(release.Digest) {
			newer = append(newer, release.Digest)
		}
	}
	if len(newer) == 0 {
		return nil, nil
	}
	s, err := bc.Copy.stateOf(ctx, v)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(newer, s.Keeps), nil
}
