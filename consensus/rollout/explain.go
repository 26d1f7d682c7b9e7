package rollout

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// FinishedWords is the phrase that Explain uses for a rollout that has passed all its stages.
// Robots that were offline may still be pending.
const FinishedWords = "is finished"

// Explain describes the status of an order's rollout, and the reason for it, in one sentence:
//
//	rollout 3 of app 1.5.0 is held in canary: canary failed: 1 of 2 robots …
//
// Robots are named by index; see Named.
func Explain(o *order.Order) string {
	r := o.Rollout
	if r == nil {
		return "no rollout has been started"
	}
	head := fmt.Sprintf("rollout %d of %s %s", r.ID, r.Component, r.Release.Version)
	at := stageDisplayName(r.Stage, r.Wave)
	if r.Stage == order.Soak {
		at = "its " + at
	}
	switch r.Status {
	case order.Running:
		if r.Stage == order.Sim || r.Stage == order.HIL {
			return withReason(head+fmt.Sprintf(" waits for the signed result of a %s", at), displayReason(r.Reason))
		}
		if r.Stage == order.Verify {
			return withReason(head+" has started", displayReason(r.Reason))
		}
		head += fmt.Sprintf(" is in %s", at)
		switch n := r.Open.Count(); {
		case n == 1:
			head += fmt.Sprintf(": batch %d, 1 robot, may switch", r.Batch)
		case n > 1:
			head += fmt.Sprintf(": batch %d, %d robots, may switch", r.Batch, n)
		case len(r.Opened) == 0 && r.Stage >= order.Canary:
			head += " and waits for its turn"
		case r.Reason == "" && (r.Stage == order.Canary || r.Stage == order.Wave):
			head += " and watches the robots that switched"
		}
	case order.Held:
		head += fmt.Sprintf(" is held in %s", at)
	case order.RollingOff:
		head += fmt.Sprintf(" is being taken back from %s", at)
	case order.Finished:
		head += " " + FinishedWords
	case order.Reverted:
		head += fmt.Sprintf(" was taken back; %s is active", active(o, r.Component))
	default:
		head += fmt.Sprintf(" is %s in %s", r.Status, at)
	}
	return withReason(head, displayReason(r.Reason))
}

func active(o *order.Order, component string) string {
	if c := o.Component(component); c != nil && !c.Active.IsZero() {
		return c.Active.Version
	}
	return "nothing"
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
		line := fmt.Sprintf("%s: %d of %d robots run it, %d failed", stageDisplayName(r.Stage, r.Wave), good, r.cohort().Count(), bad)
		if good+bad > 0 {
			line += fmt.Sprintf("; %d of %d failed: true rate ≤ %s %%", bad, good+bad, percent(Bound(bad, good+bad)))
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
			out = append(out, fmt.Sprintf("%s: passed, says a signed result", stageDisplayName(rep.stage, 0)))
		}
	}
	if err := s.Clone().advanceOne(); err != nil && r.Status != order.Held && (r.Status != order.Running || r.Reason == "") {
		out = append(out, "waits: "+displayReason(strings.TrimPrefix(err.Error(), ErrNotYet.Error()+": ")))
	}
	for _, o := range s.Beside {
		out = append(out, "beside it, "+Explain(s.withRollout(o).Order()))
	}
	return out
}

var robotWord = regexp.MustCompile(`\brobot (\d{1,4})\b`)

// Named prepares a message of this package for display. It replaces indexes such as "robot 3" with
// robot names. It also replaces the fixed wording of the replicated log with user-facing terms.
func Named(sentence string, r *member.Roster) string {
	return robotWord.ReplaceAllStringFunc(displayReason(sentence), func(word string) string {
		i, err := strconv.Atoi(robotWord.FindStringSubmatch(word)[1])
		if err != nil || i >= len(r.Members) {
			return word
		}
		return string(r.Members[i].ID)
	})
}
