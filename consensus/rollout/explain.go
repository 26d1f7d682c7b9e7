package rollout

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
)

// FinishedWords is the phrase that Explain uses for a rollout that has passed all its stages.
// Robots that were offline may still be pending.
const FinishedWords = "all stages completed"

// The beginnings of the reasons for an operator's pause and rollback. They are part of the state.
const (
	pausedByOperator     = "paused by the operator"
	rolledBackByOperator = "rolled back by the operator"
)

// Explain describes the status of an order's rollout, and the reason for it, in one line:
//
//	Rollout 3 (app 1.5.0): held in canary: canary failed: 1 of 2 robots …
//
// Robots are named by index; see Named.
func Explain(o *order.Order) string {
	r := o.Rollout
	if r == nil {
		return "no rollout has been started"
	}
	stage, reason := stageDisplayName(r.Stage, r.Wave), rewordAll(benchReasons, displayReason(r.Reason))
	reason = strings.TrimPrefix(reason, stage+": ")
	var text string
	switch r.Status {
	case order.Running:
		text = withReason(describeRunning(r, stage), reason)
	case order.Held:
		text = withReason("held in "+stage, reason)
		if rest, ok := strings.CutPrefix(reason, pausedByOperator); ok {
			text = "paused in " + stage + " by the operator" + rest
		}
	case order.RollingOff:
		if rest, ok := strings.CutPrefix(reason, rolledBackByOperator); ok {
			reason = "requested by the operator" + rest
		}
		text = withReason("rolling back from "+stage, reason)
	case order.Finished:
		text = withReason(FinishedWords, reason)
	case order.Reverted:
		if text = reason; !strings.HasPrefix(reason, rolledBackByOperator) {
			text = withReason("rolled back", reason)
		}
		text += "; " + describeActive(o, r.Component)
	default:
		text = withReason(terms.Status(r.Status.String())+" in "+stage, reason)
	}
	return fmt.Sprintf("Rollout %d (%s %s): %s", r.ID, r.Component, r.Release.Version, text)
}

// describeRunning returns the stage of a running rollout and its current activity.
func describeRunning(r *order.Rollout, stage string) string {
	switch {
	case r.Stage == order.Verify:
		return "started"
	case strings.HasPrefix(r.Reason, ReasonWindowClosed):
		return stage
	case r.Stage == order.Sim || r.Stage == order.HIL:
		return stage + ", waiting for a signed result"
	case r.Open.Count() > 0:
		return stage + ", updating " + robots(r.Open)
	case len(r.Opened) == 0 && r.Reason == "":
		return stage + ", waiting to start the first batch"
	case r.Reason == "" && r.Stage != order.Soak:
		return stage + ", soaking"
	}
	return stage
}

func describeActive(o *order.Order, component string) string {
	if c := o.Component(component); c != nil && !c.Active.IsZero() {
		if component == fleetconfig.Component {
			return fleetconfig.DescribeVersion(c.Active.Version) + " is active"
		}
		return "the active release is " + c.Active.Version
	}
	if component == fleetconfig.Component {
		return "no settings are active"
	}
	return "no release is active"
}

// ExplainState extends Explain with details that only a voter has: how many robots of the current
// stage switched and failed, the bound on the failure rate, and the reason for waiting.
func (s *State) ExplainState() []string {
	out := []string{Explain(s.Order())}
	r := s.Rollout
	if r == nil || r.Status.Final() {
		return out
	}
	if cohort := intersect(r.cohort(), r.Opened); len(cohort) > 0 && r.Stage >= order.Canary {
		good, bad := s.robotsWith(cohort, committed, silent).Count(), s.robotsWith(cohort, failed, lost).Count()
		line := fmt.Sprintf("%s: %d of %s updated, %d failed", stageDisplayName(r.Stage, r.Wave), good, countRobots(r.cohort().Count()), bad)
		if good+bad > 0 {
			line += fmt.Sprintf("; the failure rate is at most %s%% (95%% confidence)", percent(Bound(bad, good+bad)))
		}
		out = append(out, line)
	}
	if len(r.Deferred) > 0 {
		out = append(out, fmt.Sprintf("deferred: %s", robots(r.Deferred)))
	}
	for _, rep := range []struct {
		stage order.Stage
		wants bool
		zero  bool
	}{{order.Sim, r.Plan.Sim, r.SimReport.IsZero()}, {order.HIL, r.Plan.HIL, r.HILReport.IsZero()}} {
		if rep.wants && !rep.zero {
			out = append(out, fmt.Sprintf("%s: passed (signed result received)", stageDisplayName(rep.stage, 0)))
		}
	}
	if err := s.Clone().advanceOne(); err != nil && r.Status != order.Held && (r.Status != order.Running || r.Reason == "") {
		out = append(out, displayReason(strings.TrimPrefix(err.Error(), ErrNotYet.Error()+": ")))
	}
	for _, o := range s.Beside {
		out = append(out, "concurrent: "+Explain(s.withRollout(o).Order()))
	}
	return out
}
