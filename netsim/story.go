package netsim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/netsim/scenario"
)

const (
	// tick is how often the story looks whether something has come true.
	tick = 250 * time.Millisecond
	// patience is how long an operator tries one command, and pause between tries.
	patience, retryPause = 30 * time.Second, 2 * time.Second
)

// story does what the operators do, one step after the other.
func (w *World) story(ctx context.Context) error {
	for i := 0; i < len(w.scenario.Story); {
		s := &w.scenario.Story[i]
		if s.At != nil {
			if err := sleepUntil(ctx, Start.Add(*s.At)); err != nil {
				return err
			}
			w.noteIfLate(i)
		}
		if s.After != nil {
			if err := w.until(ctx, *s.After); err != nil {
				return err
			}
		}
		w.noteProgress(storyProgress{i, true})
		var err error
		if i, err = w.insist(ctx, i); err != nil {
			return err
		}
		w.noteProgress(storyProgress{i, false})
	}
	return nil
}

// insist tries step i again and again, as people do, until it is done or its operator has to leave.
// It returns the step that comes next.
func (w *World) insist(ctx context.Context, i int) (next int, err error) {
	s := &w.scenario.Story[i]
	key, _ := s.Action()
	for a := new(attempt); ; {
		err, by := w.doStep(ctx, s, a), w.actor(s).name
		if err == nil {
			w.truth.note(by, "step", "%s", key)
			return i + 1, nil
		}
		if ctx.Err() != nil {
			return i, ctx.Err()
		}
		w.truth.note(by, "step-failed", "%s: %s", key, oneLine(err))
		if leave, due := w.departure(by, i); due {
			w.giveUp(i, fmt.Sprintf("%s had to leave, and its last try ended with: %s", by, oneLine(err)))
			for i++; i < leave; i++ {
				w.giveUp(i, afterTheStepAbove)
			}
			return leave, nil
		}
		if err := sleepUntil(ctx, time.Now().Add(retryPause)); err != nil {
			return i, err
		}
	}
}

// departure is the first step after step i at which an operator leaves by the clock, if its time has come.
func (w *World) departure(operator string, i int) (step int, due bool) {
	for step = i + 1; step < len(w.scenario.Story); step++ {
		s := &w.scenario.Story[step]
		if s.At != nil && *s.At <= time.Since(Start) && slices.Contains(w.leavers(s), operator) {
			return step, true
		}
	}
	return 0, false
}

// leavers are those whom a step would switch off now.
func (w *World) leavers(s *scenario.Step) []string {
	return w.pick(s.Leave, w.random("leave").number())
}

// oneLine is the text of an error that may join several.
func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

func sleepUntil(ctx context.Context, at time.Time) error {
	select {
	case <-time.After(time.Until(at)):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// until waits for a condition, and then for its delay.
func (w *World) until(ctx context.Context, c scenario.Condition) error {
	began := time.Since(Start)
	for !w.isSo(c) {
		if err := sleepUntil(ctx, time.Now().Add(tick)); err != nil {
			return err
		}
	}
	return w.delayOf(ctx, c, began)
}

// delayOf waits for the delay of a condition that is so, and was waited for since began.
func (w *World) delayOf(ctx context.Context, c scenario.Condition, began time.Duration) error {
	if at, ok := w.observer.when(c); ok && at >= began && c.Release != "" { // it was seen a moment later
		return sleepUntil(ctx, Start.Add(at+c.Delay))
	}
	return sleepUntil(ctx, time.Now().Add(c.Delay))
}

// actor is the operator who acts.
func (w *World) actor(s *scenario.Step) *operator {
	for _, o := range clone(w, &w.operators) {
		if o.name == s.By {
			return o
		}
	}
	return clone(w, &w.operators)[0]
}
