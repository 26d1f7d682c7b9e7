package netsim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/netsim/internal/format"
	"github.com/starling-swarm/starling/netsim/scenario"
)

type stepState uint8

const (
	stepQueued stepState = iota // waiting for earlier steps
	stepWaits                   // waiting for its time or event
	stepTried                   // first attempt in progress
	stepFails
	stepGivenUp
	stepDone
)

// A stepProgress is the state of one step of the story.
type stepProgress struct {
	state stepState
	why   string // why the step was given up
}

func (p stepProgress) over() bool { return p.state >= stepGivenUp }

func (w *World) noteStep(i int, p stepProgress) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.steps[i] = p
}

func (w *World) stepProgress(i int) stepProgress {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.steps[i]
}

// subjectOf returns the facts for a note about a step.
func subjectOf(s *scenario.Step) *NoteSubject {
	about := &NoteSubject{}
	about.Action, _ = s.Action()
	switch reason := cmp.Or(s.Pause, s.Resume, s.Renew, s.Halt, s.Clear, s.Rotate); {
	case s.Ship != nil:
		about.Release = string(s.Ship.Version)
	case s.Publish != nil:
		about.Release = string(*s.Publish)
	case s.Rollback != nil:
		about.Reason = s.Rollback.Reason
	case reason != nil:
		about.Reason = *reason
	}
	return about
}

// giveUp marks a failing step as abandoned, because its operator has to leave. The argument failed
// is the index of that step, and leave is the index of the step in which the operator leaves. That
// operator's steps between the two are abandoned too.
func (w *World) giveUp(failed, leave int, failure string) {
	o := w.actor(&w.scenario.Story[failed])
	why := fmt.Sprintf("%s had to leave, and the last attempt failed: %s", o.name, failure)
	for i := failed; i < leave; i++ {
		if s := &w.scenario.Story[i]; w.actor(s) == o {
			key, _ := s.Action()
			w.truth.noteAbout(subjectOf(s), o.name, "gave-up", "%s", key)
			w.noteStep(i, stepProgress{stepGivenUp, why})
			why = fmt.Sprintf("the step comes after story[%d], which was abandoned", failed)
		}
	}
}

// noteIfLate records a hint for the user if step i begins after its scheduled time. It ignores
// delays up to the maximum duration of one attempt at the previous step.
func (w *World) noteIfLate(i int) {
	s, now := &w.scenario.Story[i], time.Since(Start)
	if key, _ := s.Action(); i > 0 && now-*s.At > commandTimeout+retryPause {
		add(w, &w.lateSteps, fmt.Sprintf("story[%d] (%s) started at %s instead of %s: steps run in order, and the previous step had not finished", i, key, format.Seconds(now.Seconds()), format.Seconds(s.At.Seconds())))
	}
}

// unfinishedSteps describes each step of the story that was not completed. They are reported
// because a run that skips steps can pass without testing what it was meant to test.
func (w *World) unfinishedSteps() []string {
	list := []string{}
	for i := range w.scenario.Story {
		s := &w.scenario.Story[i]
		key, _ := s.Action()
		end, why := "not completed", ""
		switch p := w.stepProgress(i); {
		case p.state == stepDone:
			continue
		case p.state == stepGivenUp:
			end, why = "abandoned", p.why
		case p.state >= stepTried:
			why = "all attempts failed"
		case p.state == stepQueued && i > 0:
			why = "the previous step did not finish"
		case s.After != nil:
			why = fmt.Sprintf("the event %q did not occur", s.After)
		case p.state == stepWaits:
			why = "the run ended before the step was due"
		default:
			why = "the swarm was not bootstrapped yet"
		}
		list = append(list, fmt.Sprintf("story[%d] (%s) was %s: %s", i, key, end, why))
	}
	return list
}

// neverShipped describes the releases that the story should have rolled out, but for which report r
// shows no rollout.
func (w *World) neverShipped(r *Report) (list []string) {
	for i, s := range w.scenario.Story {
		if s.Ship == nil || w.stepProgress(i).state == stepDone {
			continue
		}
		if rel, err := w.releaseNamed(s.Ship.Version); err == nil && !slices.ContainsFunc(r.Rollouts, func(x RolloutResult) bool { return x.Release == string(rel.spec.Ref()) }) {
			list = append(list, fmt.Sprintf(`%s was never shipped: see "did not happen" below`, s.Ship.Version))
		}
	}
	return slices.Compact(list)
}
