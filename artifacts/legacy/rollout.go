package legacy

import (
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
)

// The beginnings of reasons that package rollout exports as constants.
const (
	RolloutInterruptedWait = "waiting for an interrupted update"
	RolloutOfflineWait     = "waiting for an offline robot"
)

const (
	pausedByOperator     = "paused by the operator"
	rolledBackByOperator = "rolled back by the operator"
	skipOrResume         = "; skip or resume to continue without waiting"
)

// rolloutTexts has the text of each clause in the replicated state and in orders, as a template of
// cause.Clause.Format. All replicas must write the same bytes, so a text never changes. The parser
// takes the first template that matches. It also reads the kinds of placeholders; see valuePatterns.
var rolloutTexts = []clauseText{
	{cause.RolloutBenchOver, pausedByOperator + ": " + BenchOver},
	{cause.RolloutPaused, pausedByOperator + "[: {detail}]"},
	{cause.RolloutBenchRollback, rolledBackByOperator + ": " + BenchRollback + "[; {detail}]"},
	{cause.RolloutBenchRestart, rolledBackByOperator + ": " + BenchRestart + "[; {detail}]"},
	{cause.RolloutRollbackUnrecorded, rolledBackByOperator + " (not recorded by the voters yet)[: {detail}]"},
	{cause.RolloutRolledBack, rolledBackByOperator + "[: {detail}]"},
	{cause.RolloutOtherRolledBack, "{0} {1} was " + rolledBackByOperator + "[: {detail}]"},

	{cause.RolloutAwaitsApproval, "{0 gate} passed, and the plan holds here; resume to go on"},
	{cause.RolloutLeaseExpired, "[{0 gate} passed, but there is no word of the operator|no word of the operator for the length of the lease]; resume to go on"},
	{cause.RolloutPlanExpired, "the plan expired before every robot had its turn; sign a new one to go on"},
	{cause.RolloutReplaced, "another rollout has taken its place"},
	{cause.RolloutSimulationFailed, "sim report by {0 text}: failed[: {detail}]"},
	{cause.RolloutBenchFailed, "hil report by {0 text}: failed[: {detail}]"},
	{cause.RolloutGateFailed, "{0 gate} failed: {1} of {2} robots failed (limit {3})"},
	{cause.RolloutRollbackBlocked, "not rolled back: [{0} {1} needs this release of {2}; first run: starling rollback --to {0}/{4}" +
		"|{0} {1} needs this release of {2}; first run: starling rollback {3}" +
		"|{0} {1} needs this release of {2}; ship a fixed {2}, or a release of {0} without this dependency" +
		"|some robots run a release of {0} that needs it; to roll back, run: starling rollback {3}]; "},
	{cause.RolloutMetricWorse, "{0 gate}: {robots}: {1} {2}[, before the release {3}]"},
	{cause.RolloutMetricMissing, "{0 gate}: no value of {1} from {robots}"},
	{cause.RolloutMetricsSilent, "{0 gate}: no metrics came from {robots}"},
	{cause.RolloutStalled, "{0 gate}: "},

	{cause.RolloutAwaitsWindow, ReportWindowClosed + ", opens at {0 time}"},
	{cause.RolloutAwaitsRobotWindows, ReportWindowClosed + " of {robots}"},
	{cause.RolloutAwaitsInterrupted, RolloutInterruptedWait + ": {robots} must be online until the trial ends" + skipOrResume},
	{cause.RolloutAwaitsOffline, RolloutOfflineWait + "[ until {0 time}| for up to {1 duration}]: switch on {robots}[, or a robot of a later wave{2 flag}]" + skipOrResume},
	{cause.RolloutAwaitsSoak, RolloutOfflineWait + ": switch on {robots} to complete the soak time"},
	{cause.RolloutAwaitsDeferred, "no robot of this stage has updated yet; waiting for {robots} (deferred) [until the plan expires at {0 time}" +
		"|until the stage times out after {1 duration}|to come back online, for up to {2 duration}|to come back online]" + skipOrResume},

	{cause.NoteRobotsLost, ": {robots}: silent since it armed"},
	{cause.NoteRobotFailed, ": {robots}: {detail}"},
	{cause.NoteSecondFailure, "; the whole swarm goes back when a second robot says it failed, or the operator says so"},
	{cause.NoteReplacedToo, "; the release that it replaced is rolled back too"},
	{cause.NoteUnconfirmed, "; not heard of: {robots}"},
	{cause.NoteNoPrevious, "; nothing to go back to: {robots}"},

	{cause.NoteUnreported, "waiting to hear from {robots}"},
	{cause.NoteSoaking, "{robots} not healthy for {0} s yet"},
	{cause.NoteUnproven, "no robot of variant {0} has run it for {1} s"},
	{cause.NoteAllLeft, "all {0} that committed have left before {1} s"},
	{cause.NoteLeftOnTrial, "nobody has kept it yet, and {robots} left on trial"},
	{cause.NoteExposure, "{0} of {1} robot-seconds"},
	{cause.NoteNoProgress, "; nothing has moved for {0} s: "},
	{cause.NoteUnavailable, "[{robots} could not switch or fell silent|nobody is left who could bring it]"},
	{cause.NoteResumeAnyway, "; resume to go on without, or take it back"},

	{cause.NoteControl, "; 1 robot [on {0}|without it]: {1}"},
	{cause.NoteControls, "; {3} robots [on {0}|without it]: {1} to {2}"},
	{cause.NoteWorse, "; [worse by {0} %|not worse]"},
	{cause.NoteWorseFromZero, "; worse, from next to nothing"},
	{cause.NoteMoreFindings, "; and {0} more"},

	{cause.Other, "{detail}"},
}

// The reasons that the state records for a failed robot whose report has no reason.
const (
	RecordFailed     = "failed"
	RecordRolledBack = "went back"
	RecordLeft       = "does not run the release any more"
)

// RecordedFailure returns the sentence for the reason in the state's record of a failed robot.
func RecordedFailure(text string) string {
	switch text {
	case RecordRolledBack:
		return "rolled back"
	case RecordLeft:
		return "no longer runs the release"
	}
	return RewordReport(text)
}

// afterDetail lists the clauses that can follow free text.
var afterDetail = []cause.Code{cause.NoteSecondFailure, cause.NoteReplacedToo, cause.NoteUnconfirmed, cause.NoteNoPrevious}

// FormatRolloutReason returns the text that the replicated state and orders store for r.
func FormatRolloutReason(r cause.Reason) string {
	var b strings.Builder
	for _, c := range r {
		i := slices.IndexFunc(rolloutTexts, func(t clauseText) bool { return t.code == c.Code })
		b.WriteString(c.Format(rolloutTexts[i].template))
	}
	return b.String()
}

// CommandReason returns the reason of a rollout after an operator's command. The code is
// cause.RolloutPaused or cause.RolloutRolledBack, and text is the reason in the command, which may be
// that of a bench test.
func CommandReason(code cause.Code, text string) cause.Reason {
	return ParseRolloutReason(FormatRolloutReason(cause.Reason{{Code: code, Detail: text}}))
}

var (
	shownTestResult  = regexp.MustCompile(`^(?:(simulation)|bench) result by `)
	shownGateFailure = regexp.MustCompile(`^(canary|wave \d+|final soak) failed: `)
)

// ShownRolloutCode returns the code of a reason in the API or the history of a released build. Those
// have names in place of indexes, and some are reworded. It recognizes the commands of operators,
// failed tests and failed gates. Any other reason is cause.Other.
func ShownRolloutCode(text string) cause.Code {
	code := ParseRolloutReason(text).Code()
	switch m := shownTestResult.FindStringSubmatch(text); {
	case m != nil && m[1] != "":
		return cause.RolloutSimulationFailed
	case m != nil:
		return cause.RolloutBenchFailed
	case shownGateFailure.MatchString(text):
		return cause.RolloutGateFailed
	case code == cause.RolloutStalled: // with names, a comparison of metrics looks the same
		return cause.Other
	}
	return code
}
