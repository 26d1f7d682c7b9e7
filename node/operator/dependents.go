package operator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// dependentTimeout limits the wait for one release's dependencies, because a rollback is urgent.
const dependentTimeout = 3 * time.Second

// A withdrawal is a rollback of a component from one release to another.
type withdrawal struct {
	component string
	from      manifest.Ref
	to        manifest.Ref
	partial   bool // it also removes the releases of completed partial rollouts
}

// breaks reports whether the release r of another component needs a release that w removes. It
// returns false if r is nil or cannot be read.
func (w withdrawal) breaks(ctx context.Context, v *Operator, r *node.ReleaseName) bool {
	if r == nil || v.Trust == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, dependentTimeout)
	defer cancel()
	rel, _, err := v.FetchRelease(ctx, r.Ref())
	return err == nil && slices.ContainsFunc(rel.Needs, func(n manifest.Need) bool {
		return n.Component == w.component && w.to.Counter < n.Counter && n.Counter <= w.from.Counter
	})
}

// checkDependents refuses a rollback that would leave a release of another component without a
// dependency, and names the command to run first. The voters enforce this too, but only for
// releases that were rolled out at feature level 5 or above in the current generation.
func (v *Operator) checkDependents(ctx context.Context, w withdrawal) error {
	if v.Status.Order == nil || v.Status.Order.Level < needsLevel {
		return nil
	}
	refuse := func(component string, r *node.ReleaseName, next string) error {
		return problem(api.Refused, next, "cannot roll back %s %s: %s %s depends on it", w.component, w.from.Version, component, r.Version)
	}
	const first = "roll back the dependent release first, then repeat this command: starling rollback "
	for _, r := range v.Status.Open() {
		if r.Component != w.component && r.StatusValue() != order.RollingOff && w.breaks(ctx, v, &r.Release) {
			return refuse(r.Component, &r.Release, fmt.Sprint(first, r.ID))
		}
	}
	for _, c := range v.Status.Components {
		switch {
		case c.Name == w.component || !w.breaks(ctx, v, c.Active):
		case c.Previous == nil || w.breaks(ctx, v, c.Previous):
			return refuse(c.Name, c.Active, fmt.Sprintf("%s has no earlier release without this dependency; ship a fixed release instead: starling ship PATH --component %s --version V", c.Name, w.component))
		default:
			return refuse(c.Name, c.Active, fmt.Sprintf("%s--to %s/%s", first, c.Name, c.Previous.Version))
		}
	}
	if len(v.Status.Components) < 2 {
		return nil
	}
	all, err := v.Client.Nodes(ctx)
	if err != nil {
		return err
	}
	for _, c := range v.Status.Components {
		if c.Name == w.component || c.Active == nil || v.Swarm().OpenRollout(c.Name) != nil {
			continue
		}
		kept := aboveActive(all, c.Name, c.Active.Ref()) // from a partial, replaced or expired rollout
		if r := (&node.ReleaseName{Version: kept.Version, Counter: kept.Counter, Digest: kept.Digest}); !kept.IsZero() && !v.isBlocked(kept.Digest) && w.breaks(ctx, v, r) {
			return refuse(c.Name, r, fmt.Sprintf("%s--to %s/%s", first, c.Name, c.Active.Version))
		}
	}
	return nil
}
