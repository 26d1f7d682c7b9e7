package legacy

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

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

	{cause.RolloutNeedLost, "the rollout of {0}, which this release needs, did not complete; no robot was updated"},
	{cause.RolloutAwaitsNeed, "waiting for rollout {0} to end, because this release needs {1} {2}"},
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

// A clauseText is the frozen template of a clause.
type clauseText struct {
	code     cause.Code
	template string
}

// valuePatterns has the pattern for each field, and for each kind of value, in a template.
var valuePatterns = map[string]string{
	"robots":   `no robot|robot \d+(?:, robot \d+)*(?: and \d+ more)?`,
	"detail":   `.+`,
	"":         `[^\s;,]+`,
	"gate":     `canary|wave \d+|soak`,
	"text":     `.*?`,
	"time":     `[^;]+`,
	"duration": `[\dhms]+`,
	"flag":     ``,
}

var templateToken = regexp.MustCompile(`\{(\w+) ?(\w*)\}|.`)

// pattern returns the regular expression for t. A group's name is the field and the kind of its
// placeholder, as in "1_duration".
func (t clauseText) pattern() string {
	return templateToken.ReplaceAllStringFunc(t.template, func(token string) string {
		if syntax, ok := map[string]string{"[": "(?:", "|": "|", "]": ")?"}[token]; ok {
			return syntax
		}
		m := templateToken.FindStringSubmatch(token)
		if m[1] == "" {
			return regexp.QuoteMeta(token)
		}
		value, ok := valuePatterns[m[1]]
		if !ok {
			value = valuePatterns[m[2]]
		}
		return "(?P<" + m[1] + "_" + m[2] + ">" + value + ")"
	})
}

// rolloutPatterns returns the pattern of each of rolloutTexts, and one for the clauses after free text.
var rolloutPatterns = sync.OnceValues(func() (clauses []*regexp.Regexp, tail *regexp.Regexp) {
	var last []string
	for _, t := range rolloutTexts {
		clauses = append(clauses, regexp.MustCompile(`(?s)^`+t.pattern()))
		if slices.Contains(afterDetail, t.code) {
			last = append(last, t.pattern())
		}
	}
	return clauses, regexp.MustCompile(`(?:` + strings.Join(last, "|") + `)*$`)
})

// ParseRolloutReason is the inverse of FormatRolloutReason. Text that it does not know, such as the
// end of a truncated reason, becomes a clause with the code cause.Other.
//
// No reason starts with free text, so free text cannot change the first code. It can imitate the
// clauses of afterDetail, which are only displayed.
func ParseRolloutReason(text string) (out cause.Reason) {
	if text == "" {
		return nil
	}
	patterns, tail := rolloutPatterns()
	at := tail.FindStringIndex(text)[0]
	for _, rest := range []string{text[:at], text[at:]} {
		for rest != "" {
			for i, t := range rolloutTexts { // the last one matches any text
				if c, n := t.parse(patterns[i], rest); n > 0 {
					out, rest = append(out, c), rest[n:]
					break
				}
			}
		}
	}
	return out
}

// parse returns the clause that text starts with and its length, or the length 0.
func (t clauseText) parse(pattern *regexp.Regexp, text string) (c cause.Clause, n int) {
	at := pattern.FindStringSubmatchIndex(text)
	if at == nil {
		return c, 0
	}
	c.Code = t.code
	for group, name := range pattern.SubexpNames() {
		if group > 0 && at[2*group] >= 0 {
			field, kind, _ := strings.Cut(name, "_")
			setField(&c, field, kind, text[at[2*group]:at[2*group+1]])
		}
	}
	if c.Format(t.template) != text[:at[1]] { // the pattern allows more than the template can write
		return c, 0
	}
	return c, at[1]
}

// setField sets a field of c from its text. It ignores a malformed number, which parse then rejects.
func setField(c *cause.Clause, field, kind, text string) {
	switch i, err := strconv.Atoi(field); {
	case field == "detail":
		c.Detail = text
	case field == "robots" && text != "no robot":
		list, more, _ := strings.Cut(text, " and ")
		c.Robots = strings.Split(list, ", ")
		c.More, _ = strconv.Atoi(strings.TrimSuffix(more, " more"))
	case err == nil:
		if kind == "flag" {
			text = "true"
		} else if d, err := time.ParseDuration(text); kind == "duration" && err == nil {
			text = strconv.FormatInt(int64(d/time.Second), 10)
		}
		c.Values = append(c.Values, make([]string, max(0, i+1-len(c.Values)))...)
		c.Values[i] = text
	}
}
