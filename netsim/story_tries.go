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

// addsBuilds reports whether the story may ship builds that the scenario does not list.
func (w *World) addsBuilds() bool {
	return slices.ContainsFunc(w.scenario.Story, func(s scenario.Step) bool { return s.Ship != nil && (s.Ship.Tries > 1 || s.Ship.Unchanged) })
}

// rebuild builds the release of s again with a suffix after its version, and returns the step that ships it.
func (w *World) rebuild(ctx context.Context, s *scenario.Ship, suffix string) (*scenario.Ship, error) {
	r, err := w.releaseNamed(s.Version)
	if err != nil {
		return nil, err
	}
	spec, ship := *r.spec, *s
	spec.Version += suffix
	ship.Version, ship.Unchanged = spec.Ref(), false
	if _, err := w.build(ctx, &spec); err != nil {
		return nil, err
	}
	return &ship, nil
}

// shipEarlierTries ships all but the last of a step's tries, each as a new build of the step's release. It
// stops at the first try that does not start or end.
func (w *World) shipEarlierTries(ctx context.Context, o *operator, s *scenario.Step) error {
	for n := 1; n < s.Ship.Tries; n++ {
		ship, err := w.rebuild(ctx, s.Ship, fmt.Sprint("-try", n))
		if err != nil {
			return err
		}
		if err = w.doStep(ctx, &scenario.Step{By: s.By, Ship: ship}, new(attempt)); err == nil {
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
