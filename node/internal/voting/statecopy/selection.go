package statecopy

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// A selectionCheck finds out whether a partial rollout has selected this robot. It sends a request
// only after a rollout has started or ended, and only if a selection is possible at all, so a swarm
// without partial rollouts has no extra traffic.
type selectionCheck struct {
	checked progress // as of the last check
	pending bool     // an open rollout includes this robot, and may end without an order showing it
}

// progress changes whenever a rollout starts or ends, as far as orders show it.
type progress struct {
	generation     uint32
	started, shown uint64
	ended          bool
}

// run updates c's copy, if the selections may have changed since the last call.
func (sc *selectionCheck) run(ctx context.Context, c *Copy, v *verified.View) error {
	now := progress{generation: v.Order.Generation, started: v.Order.Rollouts}
	if r := v.Order.Rollout; r != nil {
		now.shown, now.ended = r.ID, r.Status.Final()
	}
	if me := v.Me(); me == nil || me.Role != member.Robot || now == sc.checked && !sc.pending {
		return nil
	}
	if !hasSelectableRelease(v) {
		sc.checked, sc.pending = now, false
		if c.Selections().Includes(v.Self) { // outdated, and would count again after a rollback
			return c.store(nil, nil)
		}
		return nil
	}
	s, pending, err := c.download(ctx, v, true)
	if err = c.store(s, err); err == nil {
		sc.checked, sc.pending = now, pending
	}
	return err
}

// hasSelectableRelease reports whether some signed release is newer than the active one, is not
// blocked, and is not explained by a rollout in progress.
func hasSelectableRelease(v *verified.View) bool {
	if v.Trust == nil || v.Trust.Ref() != v.Order.Trust {
		return true // the list of releases has not arrived yet
	}
	r := v.Order.Rollout
	return slices.ContainsFunc(v.Trust.Releases(), func(l trust.Listed) bool {
		c := v.Order.Component(l.Component)
		return c != nil && l.Ref.Counter > c.Active.Counter && !v.Order.Quarantined(l.Ref.Digest) && (r == nil || r.Status.Final() || r.Release != l.Ref)
	})
}
