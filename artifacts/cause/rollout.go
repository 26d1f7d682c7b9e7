package cause

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
)

// The codes of a rollout's reason. The comments list the Values of the clause with that code.
const (
	RolloutPaused             Code = "operator_pause"
	RolloutRolledBack         Code = "operator_rollback"
	RolloutRollbackUnrecorded Code = "operator_rollback_unrecorded" // signed without a quorum
	RolloutOtherRolledBack    Code = "operator_rollback_of_other"   // component and version of the release that was active
	RolloutBenchRollback      Code = "bench_rollback"               // a bench test checks the rollback
	RolloutBenchRestart       Code = "bench_restart"                // a bench test repeats its stage
	RolloutBenchOver          Code = "bench_over"                   // a bench test has passed and paused the rollout

	RolloutAwaitsApproval   Code = "awaits_approval"   // stage
	RolloutLeaseExpired     Code = "lease_expired"     // stage, if the plan let it complete first
	RolloutPlanExpired      Code = "plan_expired"      // before all robots were updated
	RolloutReplaced         Code = "rollout_replaced"  // by a newer rollout
	RolloutSimulationFailed Code = "simulation_failed" // author of the result
	RolloutBenchFailed      Code = "bench_failed"      // author of the result
	RolloutGateFailed       Code = "gate_failed"       // stage, failed robots, robots of the stage, limit
	RolloutRollbackBlocked  Code = "rollback_blocked"  // as NoteNeeded; RolloutGateFailed follows
	RolloutNeedLost         Code = "dependency_lost"   // the component whose rollout was awaited in vain
	RolloutStalled          Code = "stage_stalled"     // stage; what the stage waits for follows
	RolloutMetricWorse      Code = "metric_worse"      // stage, metric, median, baseline
	RolloutMetricMissing    Code = "metric_missing"    // stage, metric
	RolloutMetricsSilent    Code = "metrics_silent"    // stage

	RolloutAwaitsNeed         Code = "awaits_dependency"    // rollout, component, version
	RolloutAwaitsWindow       Code = "awaits_plan_window"   // opening time
	RolloutAwaitsRobotWindows Code = "awaits_robot_windows" // the robots have windows of their own
	RolloutAwaitsInterrupted  Code = "awaits_interrupted"   // the robots went offline during their update
	RolloutAwaitsOffline      Code = "awaits_offline"       // end time or seconds; flag: a later wave can stand in
	RolloutAwaitsSoak         Code = "awaits_offline_soak"  // the robots that must soak are offline
	RolloutAwaitsDeferred     Code = "awaits_deferred"      // expiry time, seconds until a stall, or seconds for offline robots
)

// The codes of the clauses that add to a rollout's reason. They are only displayed.
const (
	NoteRobotFailed   Code = "note_robot_failed" // Detail is the reason in the robot's report
	NoteRobotsLost    Code = "note_robots_lost"
	NoteSecondFailure Code = "note_second_failure"
	NoteReplacedToo   Code = "note_replaced_too"
	NoteUnconfirmed   Code = "note_unconfirmed"
	NoteNoPrevious    Code = "note_no_previous"
	NoteNeeded        Code = "note_needed" // dependent component, its version, the dependency; rollout or version to roll back

	NoteUnreported   Code = "note_unreported"
	NoteSoaking      Code = "note_soaking"  // seconds
	NoteUnproven     Code = "note_unproven" // variant, seconds
	NoteAllLeft      Code = "note_all_left" // robots, seconds
	NoteLeftOnTrial  Code = "note_left_on_trial"
	NoteExposure     Code = "note_exposure"    // seconds so far, seconds required
	NoteNoProgress   Code = "note_no_progress" // seconds
	NoteUnavailable  Code = "note_unavailable"
	NoteResumeAnyway Code = "note_resume_anyway"

	NoteControl       Code = "note_control"  // previous version, value
	NoteControls      Code = "note_controls" // previous version, lowest and highest value, robots
	NoteWorse         Code = "note_worse"    // per cent
	NoteWorseFromZero Code = "note_worse_from_zero"
	NoteMoreFindings  Code = "note_more_findings" // count
)

// IsPause reports whether an operator, or an operator's bench test, has paused a rollout.
func (c Code) IsPause() bool { return c == RolloutPaused || c == RolloutBenchOver }

// IsManualRollback reports whether an operator, or an operator's bench test, has requested a rollback.
func (c Code) IsManualRollback() bool {
	return slices.Contains([]Code{RolloutRolledBack, RolloutRollbackUnrecorded, RolloutOtherRolledBack, RolloutBenchRollback, RolloutBenchRestart}, c)
}

// IsWindowWait reports whether a rollout waits for the update window of its plan or of its robots.
func (c Code) IsWindowWait() bool { return c == RolloutAwaitsWindow || c == RolloutAwaitsRobotWindows }

// A Reason explains the status of a rollout. The first clause is the cause, and the others add to it.
type Reason []Clause

// A Clause is one statement of a Reason.
type Clause struct {
	Code Code
	// Robots names the robots that the clause is about. More counts those that it does not name.
	Robots []string
	More   int
	Values []string // names, numbers and times, for display; "" is an absent value
	Detail string   // see Cause
}

// Code returns the code of r's cause, or "" if r is empty.
func (r Reason) Code() Code {
	if len(r) == 0 {
		return ""
	}
	return r[0].Code
}

// Cause returns r's code with the first robots and the first free text that r names. It returns nil
// if r is empty.
func (r Reason) Cause() *Cause {
	if len(r) == 0 {
		return nil
	}
	out := &Cause{Code: r[0].Code}
	for _, c := range r {
		if out.Robots == nil {
			out.Robots = c.Robots
		}
		if out.Detail = c.Detail; c.Detail != "" {
			break // free text may have imitated the clauses after it
		}
	}
	return out
}

const (
	neededText = "[{0} {1} needs this release of {2}; first run: starling rollback {3}" +
		"|{0} {1} needs this release of {2}; first run: starling rollback --to {0}/{4}" +
		"|{0} {1} needs this release of {2}; ship a fixed {2}, or a release of {0} without this dependency" +
		"|some robots run a release of {0} that depends on this release; to roll back, run: starling rollback {3}]"
	skipText = "; skip or resume to continue without waiting"
)

// clauseTexts has the template of each clause; see Clause.Format. Released commands match some of
// these texts in the API, which a test of package legacy checks.
var clauseTexts = map[Code]string{
	RolloutPaused:             "paused by the operator[: {detail}]",
	RolloutRolledBack:         "rolled back by the operator[: {detail}]",
	RolloutRollbackUnrecorded: "rolled back by the operator (not recorded by the voters yet)[: {detail}]",
	RolloutOtherRolledBack:    "{0} {1} was rolled back by the operator[: {detail}]",
	RolloutBenchRollback:      "rolled back by the operator: a bench run forces the way back[; {detail}]",
	RolloutBenchRestart:       "rolled back by the operator: a bench run begins anew[; {detail}]",
	RolloutBenchOver:          "paused by the operator: the bench run is over; resume to go on",

	RolloutAwaitsApproval:   "{0 stage} passed, and the plan requires approval after this stage; resume to continue",
	RolloutLeaseExpired:     "[{0 stage} passed, but ]the lease expired without contact from the operator; resume to continue",
	RolloutPlanExpired:      "the plan expired before all robots were updated; start a new rollout to continue",
	RolloutReplaced:         "replaced by a newer rollout",
	RolloutSimulationFailed: "simulation result by {0}: failed[: {detail}]",
	RolloutBenchFailed:      "bench result by {0}: failed[: {detail}]",
	RolloutGateFailed:       "{0 stage} failed: {1} of {2 count} failed (limit {3})",
	RolloutRollbackBlocked:  "not rolled back: " + neededText + "; ",
	RolloutStalled:          "[{0 stage}: ]",
	RolloutMetricWorse:      "[{0 stage}: ]{robots}: {1} {2}[ ({3} before the release)]",
	RolloutMetricMissing:    "[{0 stage}: ]no value of {1}[ from {robots}]",
	RolloutMetricsSilent:    "[{0 stage}: ]no metrics received from {robots}",

	RolloutNeedLost:           "the rollout of {0}, which this release needs, did not complete; no robot was updated",
	RolloutAwaitsNeed:         "waiting for rollout {0} to end, because this release needs {1} {2}",
	RolloutAwaitsWindow:       "waiting for the update window, opens at {0}",
	RolloutAwaitsRobotWindows: "waiting for the update window of {robots}",
	RolloutAwaitsInterrupted:  "waiting for an interrupted update: {robots} must be online until the trial ends" + skipText,
	RolloutAwaitsOffline:      "waiting for an offline robot[ until {0}| for up to {1 seconds}]: switch on {robots}[, or a robot of a later wave{2 flag}]" + skipText,
	RolloutAwaitsSoak:         "waiting for an offline robot: switch on {robots} to complete the soak time",
	RolloutAwaitsDeferred: "no robot of this stage has updated yet; waiting for {robots} (deferred) [until the plan expires at {0}" +
		"|until the stage times out after {1 seconds}|to come back online, for up to {2 seconds}|to come back online]" + skipText,

	NoteRobotFailed:   ": {robots}: {detail}",
	NoteRobotsLost:    ": {robots}: no report since the activation began",
	NoteSecondFailure: "; all robots roll back if a second robot reports a failure, or if an operator requests a rollback",
	NoteReplacedToo:   "; the release that it replaced is rolled back too",
	NoteUnconfirmed:   "; rollback not confirmed by {robots}",
	NoteNoPrevious:    "; no previous release to roll back to on {robots}",
	NoteNeeded:        neededText,

	NoteUnreported:   "waiting for a report from {robots}",
	NoteSoaking:      "waiting for {robots} to complete the soak time of {0 seconds}",
	NoteUnproven:     "no robot of variant {0} has completed the soak time of {1 seconds}",
	NoteAllLeft:      "every updated robot shut down before the end of the soak time of {1 seconds}",
	NoteLeftOnTrial:  "no robot has committed the release yet, and {robots} shut down during the trial",
	NoteExposure:     "the robots have soaked for {0 seconds} in total, and {1 seconds} is required",
	NoteNoProgress:   "; no progress for {0 seconds}: ",
	NoteUnavailable:  "[{robots} could not update or stopped reporting|no remaining robot can complete this stage]",
	NoteResumeAnyway: "; resume to continue anyway, or roll back",

	NoteControl:       "; 1 robot [on {0}|without the release]: {1}",
	NoteControls:      "; {3} robots [on {0}|without the release]: {1} to {2}",
	NoteWorse:         "; [worse by {0}%|not worse]",
	NoteWorseFromZero: "; worse, from a baseline close to zero",
	NoteMoreFindings:  "; and {0} more",

	Other: "{detail}",
}

// String returns the sentence for r.
func (r Reason) String() string {
	var b strings.Builder
	for _, c := range r {
		b.WriteString(c.Format(clauseTexts[c.Code]))
	}
	return b.String()
}

var (
	choicePattern      = regexp.MustCompile(`\[[^\]]*\]`)
	placeholderPattern = regexp.MustCompile(`\{(\w+) ?(\w*)\}`)
)

// Format fills a template with the fields of c:
//
//	{robots} {detail}  that field
//	{0}                Values[0]
//	{0 stage}          the stage's name for users
//	{0 count}          "1 robot" or "2 robots"
//	{0 seconds}        2h
//	{0 duration}       2h0m0s
//	{0 flag}           nothing
//	[a|b]              the first alternative whose fields are all set, or nothing
func (c Clause) Format(template string) string {
	template = choicePattern.ReplaceAllStringFunc(template, func(choice string) string {
		for text := range strings.SplitSeq(choice[1:len(choice)-1], "|") {
			if !slices.ContainsFunc(placeholderPattern.FindAllStringSubmatch(text, -1), func(m []string) bool { return c.field(m[1]) == "" }) {
				return text
			}
		}
		return ""
	})
	return placeholderPattern.ReplaceAllStringFunc(template, func(placeholder string) string {
		m := placeholderPattern.FindStringSubmatch(placeholder)
		value := c.field(m[1])
		n, err := strconv.ParseInt(value, 10, 64)
		switch kind := m[2]; {
		case m[1] == "robots" && value == "":
			return "no robot"
		case kind == "flag":
			return ""
		case kind == "stage" && value == "soak":
			return "final soak"
		case err != nil:
		case kind == "count":
			return human.Count(int(n), "robot")
		case kind == "seconds":
			return human.FormatDuration(time.Duration(n) * time.Second)
		case kind == "duration":
			return (time.Duration(n) * time.Second).String()
		}
		return value
	})
}

// field returns the field that a placeholder names, or "" if it is not set.
func (c Clause) field(name string) string {
	switch i, err := strconv.Atoi(name); {
	case name == "detail":
		return c.Detail
	case name == "robots" && c.More > 0:
		return fmt.Sprintf("%s and %d more", strings.Join(c.Robots, ", "), c.More)
	case name == "robots":
		return strings.Join(c.Robots, ", ")
	case err == nil && i < len(c.Values):
		return c.Values[i]
	}
	return ""
}
