package rollout

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
)

// because returns a reason with one clause. It names the robots of set by index, and only two of a
// long list. The code documents the values.
func because(code cause.Code, set member.Set, values ...any) cause.Reason {
	c, list := cause.Clause{Code: code}, set.All()
	if len(list) > 4 {
		list, c.More = list[:2], len(list)-2
	}
	for _, i := range list {
		c.Robots = append(c.Robots, fmt.Sprintf("robot %d", i))
	}
	for _, v := range values {
		c.Values = append(c.Values, fmt.Sprint(v))
	}
	return cause.Reason{c}
}

// withDetail sets the free text of a reason that because has returned.
func withDetail(why cause.Reason, text string) cause.Reason {
	why[0].Detail = text
	return why
}

// robots formats a set by index: "robot 3", or "robot 1, robot 2 and 4 more". See Named.
func robots(set member.Set) string { return because(cause.Other, set)[0].Format("{robots}") }

// formatTime formats Unix seconds as a value of a reason. The state stores the result.
func formatTime(t int64) string { return time.Unix(t, 0).UTC().Format("2006-01-02 15:04 UTC") }

// setReason stores the reason for the status of s.Rollout.
func (s *State) setReason(why cause.Reason) {
	s.Rollout.Reason = storedText(why)
	if s.Level >= storesReasonCodes {
		s.Rollout.Code = why.Code()
	}
}

// code returns the code of r's reason, also if the reason was stored below IntermittentLevel.
func (r *Rollout) code() cause.Code {
	return cmp.Or(r.Code, legacy.ParseRolloutReason(r.Reason).Code())
}

// storedText returns the text of why in the state and in orders.
func storedText(why cause.Reason) string {
	text := singleLine(legacy.FormatRolloutReason(why))
	if len(text) <= order.MaxReasonBytes {
		return text
	}
	return human.Clip(text, order.MaxReasonBytes-len("…")) + "…"
}

// singleLine replaces control characters and invalid UTF-8 in untrusted text with spaces.
func singleLine(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || r == utf8.RuneError {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s, " "))
}

// Named prepares a message of this package, the Reason of a rollout, or the reason in a health report
// for display. It replaces indexes such as "robot 3" with robot names, unless r is nil. To show a
// rollout, prefer ExplainNamed and order.Rollout.Why, which leave free text unchanged.
func Named(sentence string, r *member.Roster) string {
	if why := (&order.Rollout{Reason: sentence}).Why(r); why.Code() != cause.Other {
		return why.String()
	}
	return order.NameRobots(legacy.RewordReport(sentence), r)
}

// FinishedWords is the phrase that Explain uses for a rollout that has passed all its stages.
// Robots that were offline may still be pending.
const FinishedWords = "all stages completed"

// Explain is ExplainNamed without a roster, so robots are named by index.
func Explain(o *order.Order) string { return ExplainNamed(o, nil) }

// ExplainNamed describes the status of an order's rollout, and the reason for it, in one line:
//
//	Rollout 3 (app 1.5.0): held in canary: canary failed: 1 of 2 robots …
func ExplainNamed(o *order.Order, roster *member.Roster) string {
	return ExplainPlanned(o, roster, nil)
}

// ExplainPlanned is like ExplainNamed, but also names the settings that the rollout carries. The argument
// p is the rollout's plan, or nil if it is unknown.
func ExplainPlanned(o *order.Order, roster *member.Roster, p *Plan) string {
	r := o.Rollout
	if r == nil {
		return "no rollout has been started"
	}
	stage, why := stageDisplayName(r.Stage, r.Wave), r.Why(roster)
	code := why.Code()
	if slices.Contains(startsWithStage, code) && why[0].Values[0] == stageName(r.Stage, r.Wave) {
		why[0].Values[0] = ""
	}
	reason, byOperator := why.String(), ""
	if template, ok := commandTexts[code]; ok {
		byOperator = "by the operator" + why[0].Format(template) + why[1:].String()
	}
	var text string
	switch {
	case r.Status == order.Running:
		text = human.WithCause(order.NameRobots(describeRunning(r, stage), roster), reason)
	case r.Status == order.Held && code.IsPause():
		text = "paused in " + stage + " " + byOperator
	case r.Status == order.RollingOff && byOperator != "":
		text = "rolling back from " + stage + ": requested " + byOperator
	case r.Status == order.RollingOff:
		text = human.WithCause("rolling back from "+stage, reason)
	case r.Status == order.Finished:
		text = human.WithCause(FinishedWords, reason)
	case r.Status == order.Superseded && reason == "":
		text = "ended by a re-bootstrap of the swarm"
	case r.Status == order.Reverted && byOperator != "":
		text = "rolled back " + byOperator + "; " + describeActive(o, r.Component)
	case r.Status == order.Reverted:
		text = human.WithCause("rolled back", reason) + "; " + describeActive(o, r.Component)
	default:
		text = human.WithCause(terms.StatusIn(r.Status.String(), stage), reason)
	}
	subject := r.Component + " " + r.Release.Version
	if p != nil && !p.Settings.IsZero() {
		subject += " with " + fleetconfig.DescribeVersion(p.Settings.Version)
	}
	return fmt.Sprintf("Rollout %d (%s): %s", r.ID, subject, text)
}

// startsWithStage lists the causes whose sentence starts with a stage, which ExplainNamed names itself.
var startsWithStage = []cause.Code{cause.RolloutStalled, cause.RolloutMetricWorse, cause.RolloutMetricMissing, cause.RolloutMetricsSilent}

// commandTexts has the text that follows "by the operator" for each command; see cause.Clause.Format.
var commandTexts = map[cause.Code]string{
	cause.RolloutPaused:             "[: {detail}]",
	cause.RolloutRolledBack:         "[: {detail}]",
	cause.RolloutRollbackUnrecorded: " (not recorded by the voters yet)[: {detail}]",
	cause.RolloutBenchRollback:      ": the bench test is checking the rollback[; {detail}]",
	cause.RolloutBenchRestart:       ": the bench test is restarting[; {detail}]",
	cause.RolloutBenchOver:          ": the bench test has ended; resume to continue",
}

// describeRunning returns the stage of a running rollout and its current activity.
func describeRunning(r *order.Rollout, stage string) string {
	switch {
	case r.Stage == order.Verify:
		return "started"
	case r.Code().IsWindowWait():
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
		line := fmt.Sprintf("%s: %d of %s updated, %d failed", stageDisplayName(r.Stage, r.Wave), good, human.Count(r.cohort().Count(), "robot"), bad)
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
	if wait, ok := errors.AsType[notYet](s.Clone().advanceOne()); ok && r.Status != order.Held && (r.Status != order.Running || r.Reason == "") {
		out = append(out, string(wait))
	}
	for _, o := range s.Beside {
		out = append(out, "concurrent: "+Explain(s.withRollout(o).Order()))
	}
	return out
}
