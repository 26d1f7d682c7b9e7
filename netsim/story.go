package netsim

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/internal/format"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node/api"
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
				o.endJob(ctx)
			}
			return nil
		})
	}
	return all.Wait()
}

// awaitStep waits until the earlier steps allow step i, and then for its time or event.
func (w *World) awaitStep(ctx context.Context, i int) error {
	if err := poll(ctx, func() bool { return w.hasTurn(i) }); err != nil {
		return err
	}
	w.noteStep(i, stepProgress{state: stepWaits})
	switch s := &w.scenario.Story[i]; {
	case s.At != nil:
		w.noteIfLate(i)
		return sleepUntil(ctx, Start.Add(*s.At))
	case s.After != nil:
		return w.awaitAtMost(ctx, *s.After, s.Timeout, w.await)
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
// operator's laptop becomes due. A step with a timeout also ends after that time, or if it is refused.
func (w *World) retryStep(ctx context.Context, o *operator, i int) error {
	s := &w.scenario.Story[i]
	key, _ := s.Action()
	w.noteStep(i, stepProgress{state: stepTried})
	if s.Ship != nil && s.Ship.Tries > 1 {
		if err := w.shipEarlierTries(ctx, o, s); err != nil {
			return err
		}
	}
	for a, began := new(attempt), time.Now(); ; {
		err := w.doStep(ctx, s, a)
		if err == nil {
			w.truth.noteAbout(subjectOf(s), o.name, "step", "%s", key)
			w.noteStep(i, stepProgress{state: stepDone})
			w.reached.add("step", key)
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		why := o.failure(err)
		w.truth.note(o.name, "step-failed", "%s: %s", key, why)
		w.noteStep(i, stepProgress{state: stepFails})
		refused := isRefusal(err)
		if refused {
			w.reached.add("guard", key+"-refused")
		}
		if leave, due := w.departure(o, i); due {
			w.giveUp(i, leave, fmt.Sprintf("%s had to leave, and the last attempt failed: %s", o.name, why))
			return nil
		}
		if s.Timeout > 0 && (refused || time.Since(began) >= s.Timeout) {
			w.giveUp(i, i+1, "the last attempt failed: "+why)
			return nil
		}
		if err := sleep(ctx, retryPause); err != nil {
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
	if code := api.ProblemOf(err).Code; (code == api.NoQuorum || code == api.TimedOut) && o.isCutOff() {
		return "no robot is reachable"
	}
	return strings.ReplaceAll(err.Error(), "\n", "; ")
}

// sleep waits for d. It returns the error of ctx if ctx ends first.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func sleepUntil(ctx context.Context, at time.Time) error { return sleep(ctx, time.Until(at)) }

// poll calls done at once, and then after each tick, until it returns true or ctx ends.
func poll(ctx context.Context, done func() bool) (err error) {
	for err == nil && !done() {
		err = sleep(ctx, tick)
	}
	return err
}

// awaitAtMost calls await, but stops waiting for a condition that is not true after timeout. A zero
// timeout means no limit. The condition's delay applies in both cases.
func (w *World) awaitAtMost(ctx context.Context, c scenario.Condition, timeout time.Duration, await func(context.Context, scenario.Condition) error) error {
	if timeout == 0 {
		return await(ctx, c)
	}
	limited, cancel := context.WithTimeout(ctx, timeout+c.Delay)
	defer cancel()
	if err := await(limited, c); limited.Err() == nil {
		return err
	}
	return ctx.Err()
}

// await waits for a condition and then for its delay.
func (w *World) await(ctx context.Context, c scenario.Condition) error {
	began := time.Since(Start)
	if err := poll(ctx, func() bool { return w.isMet(c) }); err != nil {
		return err
	}
	return w.awaitDelay(ctx, c, began)
}

// awaitDelay waits for the delay that condition c specifies, after c has become true. The argument
// began is the time at which the wait for c started.
func (w *World) awaitDelay(ctx context.Context, c scenario.Condition, began time.Duration) error {
	if at, ok := w.observer.reachedAt(c); ok && at >= began && c.Release != "" { // count from the event, not from when it was noticed
		return sleepUntil(ctx, Start.Add(at+c.Delay))
	}
	return sleep(ctx, c.Delay)
}

// actor returns the operator who runs a step. A step that names a laptop runs on that laptop.
func (w *World) actor(s *scenario.Step) *operator {
	by := s.By
	if who := cmp.Or(s.Leave, s.Return, s.Backup, s.Restore, s.Merge, s.Repair); by == "" && who != nil {
		by = who.String()
	}
	return cmp.Or(w.operatorNamed(by), clone(w, &w.operators)[0])
}

// An attempt holds the state that is shared by all tries of one story step. A try that failed may
// still have taken effect, fully or in part, if only the response was lost. The state lets later
// tries finish the step without applying any part of it twice.
type attempt struct {
	unconfirmed *rollout.Decision // an intent that was sent, but not acknowledged
	onSigned    func()            // see command.once
	undoSkip    func()            // retracts the last skip from the invariant checker
	plans       []manifest.Digest // digests of the plans that were proposed
	started     bool              // one of plans has been committed
	rebuilt     *scenario.Ship    // see command.shipUnchanged
	picked      []string          // machines that remain to be processed
}

// proposes records the plan that the current try of a step is about to propose, so that the method
// began can recognize the plan's rollout. Each try builds a new plan, because the plan's canaries
// must be online. The argument before is the swarm's order before the try. If that order already
// has a rollout of this plan, an earlier step started the rollout, and the plan is not recorded.
func (a *attempt) proposes(plan manifest.Digest, before *order.Order) {
	if before.Rollout == nil || before.Rollout.Plan != plan {
		a.plans = append(a.plans, plan)
	}
}

// began reports whether order o contains a rollout that one of this step's tries has started. o may
// be nil.
func (a *attempt) began(o *order.Order) bool {
	return o != nil && o.Rollout != nil && slices.Contains(a.plans, o.Rollout.Plan)
}

// each calls the given function for each machine that the step still has to process. On the first
// try, these are the machines in picked. On a retry, they are the machines that the previous try
// left unprocessed. A retry must not select machines again, because a term such as "leader" may
// select another machine by then.
func (a *attempt) each(picked []string, do func(name string) error) error {
	if len(a.picked) == 0 {
		a.picked = picked
	}
	for ; len(a.picked) > 0; a.picked = a.picked[1:] {
		if err := do(a.picked[0]); err != nil {
			return err
		}
	}
	return nil
}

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
	if p.over() {
		w.observer.lastStep.Store(int64(time.Since(Start)))
	}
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

// giveUp marks a failing step as abandoned. The argument failed is the index of that step, and next
// is the index of the step with which its operator continues. That operator's steps between the two
// are abandoned too.
func (w *World) giveUp(failed, next int, why string) {
	o := w.actor(&w.scenario.Story[failed])
	for i := failed; i < next; i++ {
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
