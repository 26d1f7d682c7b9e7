package netsim

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

const (
	// tick is the interval at which the story and the faults poll for a condition.
	tick = 250 * time.Millisecond
	// commandTimeout limits one attempt of a command, and retryPause is the delay between attempts.
	commandTimeout, retryPause = 30 * time.Second, 2 * time.Second
)

// story runs the steps of the story. Each operator runs its own steps in order, and hasTurn orders
// the steps of different operators.
func (w *World) story(ctx context.Context) error {
	var all errgroup.Group
	for _, o := range clone(w, &w.operators) {
		all.Go(func() error {
			for i := range w.scenario.Story {
				if w.actor(&w.scenario.Story[i]) != o || w.stepProgress(i).over() {
					continue
				}
				if err := w.awaitStep(ctx, i); err != nil {
					return err
				}
				if err := w.retryStep(ctx, o, i); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return all.Wait()
}

// awaitStep waits until the earlier steps allow step i, and then for its time or event.
func (w *World) awaitStep(ctx context.Context, i int) error {
	for !w.hasTurn(i) {
		if err := sleepUntil(ctx, time.Now().Add(tick)); err != nil {
			return err
		}
	}
	w.noteStep(i, stepProgress{state: stepWaits})
	switch s := &w.scenario.Story[i]; {
	case s.At != nil:
		w.noteIfLate(i)
		return sleepUntil(ctx, Start.Add(*s.At))
	case s.After != nil:
		return w.await(ctx, *s.After)
	}
	return nil
}

// hasTurn reports whether the earlier steps allow step i to begin. Normally a step waits until the
// previous step is over. A step with its own start time or event waits for all earlier steps, with
// two exceptions. It does not wait for a step that is currently failing, nor for the steps that the
// failing step's operator has yet to run.
func (w *World) hasTurn(i int) bool {
	if s := &w.scenario.Story[i]; s.At == nil && s.After == nil {
		return i == 0 || w.stepProgress(i-1).over()
	}
	stuck := map[*operator]bool{}
	for above := range i {
		if p, o := w.stepProgress(above), w.actor(&w.scenario.Story[above]); p.state == stepFails {
			stuck[o] = true
		} else if !p.over() && !stuck[o] {
			return false
		}
	}
	return true
}

// retryStep retries step i until it succeeds. It gives up if a later step that switches off the
// operator's laptop becomes due.
func (w *World) retryStep(ctx context.Context, o *operator, i int) error {
	s := &w.scenario.Story[i]
	key, _ := s.Action()
	w.noteStep(i, stepProgress{state: stepTried})
	for a := new(attempt); ; {
		err := w.doStep(ctx, s, a)
		if err == nil {
			w.truth.noteAbout(subjectOf(s), o.name, "step", "%s", key)
			w.noteStep(i, stepProgress{state: stepDone})
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		why := o.failure(err)
		w.truth.note(o.name, "step-failed", "%s: %s", key, why)
		w.noteStep(i, stepProgress{state: stepFails})
		if leave, due := w.departure(o, i); due {
			w.giveUp(i, leave, why)
			return nil
		}
		if err := sleepUntil(ctx, time.Now().Add(retryPause)); err != nil {
			return err
		}
	}
}

// departure looks for a step after i that switches off the laptop of operator o, and returns the
// first such step that is due. A step is due if it has a fixed start time and that time has been
// reached. The second result is false if no such step is due.
func (w *World) departure(o *operator, i int) (step int, due bool) {
	for step = i + 1; step < len(w.scenario.Story); step++ {
		s := &w.scenario.Story[step]
		if s.At != nil && *s.At <= time.Since(Start) && slices.Contains(w.leavers(s), o.name) {
			return step, true
		}
	}
	return 0, false
}

// leavers returns the machines that a step would switch off now.
func (w *World) leavers(s *scenario.Step) []string {
	return w.pick(s.Leave, w.random("leave").number())
}

// failure describes a failed attempt in one line.
func (o *operator) failure(err error) string {
	if unanswered := errors.Is(err, node.ErrNoQuorum) || errors.Is(err, context.DeadlineExceeded); unanswered && o.isCutOff() {
		return "no robot is reachable"
	}
	return strings.ReplaceAll(err.Error(), "\n", "; ")
}

func sleepUntil(ctx context.Context, at time.Time) error {
	select {
	case <-time.After(time.Until(at)):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// await waits for a condition and then for its delay.
func (w *World) await(ctx context.Context, c scenario.Condition) error {
	began := time.Since(Start)
	for !w.isMet(c) {
		if err := sleepUntil(ctx, time.Now().Add(tick)); err != nil {
			return err
		}
	}
	return w.awaitDelay(ctx, c, began)
}

// awaitDelay waits for the delay that condition c specifies, after c has become true. The argument
// began is the time at which the wait for c started.
func (w *World) awaitDelay(ctx context.Context, c scenario.Condition, began time.Duration) error {
	if at, ok := w.observer.reachedAt(c); ok && at >= began && c.Release != "" { // count from the event, not from when it was noticed
		return sleepUntil(ctx, Start.Add(at+c.Delay))
	}
	return sleepUntil(ctx, time.Now().Add(c.Delay))
}

// actor returns the operator who runs a step. Operators switch their own laptops off and on.
func (w *World) actor(s *scenario.Step) *operator {
	by := s.By
	if who := cmp.Or(s.Leave, s.Return); by == "" && who != nil {
		by = who.String()
	}
	for _, o := range clone(w, &w.operators) {
		if o.name == by {
			return o
		}
	}
	return clone(w, &w.operators)[0]
}
