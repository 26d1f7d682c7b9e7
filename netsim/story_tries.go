package netsim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/netsim/scenario"
)

// tryTimeout limits the wait for the end of one try's rollout.
const tryTimeout = time.Minute

// hasTries reports whether the story ships builds that the scenario does not list.
func (w *World) hasTries() bool {
	return slices.ContainsFunc(w.scenario.Story, func(s scenario.Step) bool { return s.Ship != nil && s.Ship.Tries > 1 })
}

// shipEarlierTries ships all but the last of a step's tries, each as a new build of the step's release. It
// stops at the first try that does not start or end.
func (w *World) shipEarlierTries(ctx context.Context, o *operator, s *scenario.Step) error {
	last, err := w.releaseNamed(s.Ship.Version)
	if err != nil {
		return err
	}
	for n := 1; n < s.Ship.Tries; n++ {
		spec, ship := *last.spec, *s.Ship
		spec.Version = fmt.Sprintf("%s-try%d", spec.Version, n)
		if _, err := w.build(ctx, &spec); err != nil {
			return err
		}
		ship.Version = spec.Ref()
		err := w.doStep(ctx, &scenario.Step{By: s.By, Ship: &ship}, new(attempt))
		if err == nil {
			err = o.awaitRolloutEnd(ctx)
		}
		if err != nil {
			w.truth.note(o.name, "step-failed", "try %d: %s", n, o.failure(err))
			break
		}
	}
	return ctx.Err()
}

// awaitRolloutEnd waits until the operator's node shows that the last rollout has ended.
func (o *operator) awaitRolloutEnd(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	return poll(ctx, func() bool {
		v := o.view()
		return v != nil && v.Order != nil && v.Order.Rollout != nil && v.Order.Rollout.Status.Final()
	})
}
