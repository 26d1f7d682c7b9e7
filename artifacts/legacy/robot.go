package legacy

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
)

// Texts in the reason of a health report that the Go API exports as constants.
const (
	ReportStoppedByHand  = "stopped by hand"
	ReportTrialResumed   = "on trial again: it was off meanwhile"
	ReportWindowClosed   = "waiting for the update window"
	ReportWindowUnusable = "update window unusable: "
)

const (
	// maxReport bounds the reason in a health report and in an update record, in bytes.
	maxReport = 80
	// ellipsis marks the place where a reason was cut.
	ellipsis = "..."

	untrustedClock = "no update window can open: "
	unsynchronized = "the clock is not synchronized"
	piecesFormat   = "%d of its %d pieces"
)

// A reportText is the wording of a code in the reason of a health report: prefix, separator, detail.
// Released builds match the prefix. Codes with the same prefix differ in how their detail starts.
type reportText struct {
	code                           cause.Code
	prefix, separator, detailStart string
}

// reportTexts is searched in order, both by text and by code.
var reportTexts = []reportText{
	{cause.ProgramExited, "program ended: ", "", ""},
	{cause.StartFailed, "did not start: ", "", ""},
	{cause.KeepsExiting, "its program keeps ending: ", "", ""},
	{cause.CrashLoop, "crash loop", ", ", ""},
	{cause.StoppedLocally, ReportStoppedByHand, ": ", ""},
	{cause.StoppedRemotely, "stopped remotely", " ", ""},
	{cause.TrialResumed, ReportTrialResumed, "", ""},
	{cause.ManualRollback, "manual rollback: ", "", ""},
	{cause.LeftEarlier, "has earlier rolled back ", "", ""},
	{cause.NoPreviousRelease, "nothing to go back to: ", "", ""},
	{cause.PiecesUnavailable, "waits with fetching: nobody who is there has ", "", ""},
	{cause.DownloadPaused, "waits with fetching: ", "", ""},
	{cause.AwaitsComponent, "waits for ", "", ""},
	{cause.MissingComponent, "has no ", "", ""},
	{cause.MissingPackages, "system packages: ", "", ""},
	{cause.AwaitsQuorum, "waiting for quorum: ", "", ""},
	{cause.SettingsAwaitStart, "the update of the settings waits for a stopped program", "", ""},
	{cause.AwaitsProgram, "switches together with ", "", ""},
	{cause.AwaitsSecrets, "waiting for its secrets: ", "", ""},
	{cause.AwaitsSettings, "waiting for ", "", "its settings"},
	{cause.Inconclusive, "may also fail with the old values: ", "", ""},
	{cause.OutsideWindow, ReportWindowClosed, ", ", ""},
	{cause.WindowClockUnsynchronized, ReportWindowUnusable, "", unsynchronized},
	{cause.WindowClockWrong, ReportWindowUnusable, "", "the clock is "},
	{cause.WindowsDisjoint, ReportWindowUnusable, "", "the plan's window and the robot's never overlap"},
	{cause.WindowUnusable, ReportWindowUnusable, "", ""},
	{cause.ClockUnsynchronized, untrustedClock, "", unsynchronized},
	{cause.ClockWrong, untrustedClock, "", ""},
	{cause.NoDiskSpace, "store: no space", ": ", ""},
	{cause.NoInodes, "out of inodes", ": ", ""},
	{cause.DiskUnwritable, "its disk takes nothing: ", "", ""},
	{cause.FilesModified, "has changed its own image: ", "", ""},
	{cause.FilesAdded, "keeps files in its release's folder: ", "", ""},
	{cause.FormerComponents, "a former component still runs: ", "", ""},
	{cause.DataNotRestored, "data not restored: ", "", ""},
}

var (
	retryNote   = regexp.MustCompile(`^(retry (?:\d+/\d+ )?in \d+[mh]|\d+ retries failed): `)
	stopCommand = regexp.MustCompile(`(?s)^(?:(by [\w.@-]+): )?((?:starling program|systemctl) start.*)`)
	cutQuote    = regexp.MustCompile(`(…|\.\.\.(, since [^,]*)?)$`)
	// voterTurn and otherRobots match a voter's refusal, also as a released robot quotes it.
	voterTurn   = regexp.MustCompile(`^waiting: deciding robot (\S+) is updating$`)
	otherRobots = regexp.MustCompile(`^(?:\S+: refused: )?(\d+) robots are between two releases already; wait$`)
)

func reportTextOf(code cause.Code) reportText {
	return lists.First(reportTexts, func(t reportText) bool { return t.code == code })
}

// reportCode returns the code that a released build sees in a reason.
func reportCode(text string) cause.Code {
	text = text[len(retryNote.FindString(text)):]
	for _, t := range reportTexts {
		if rest, ok := strings.CutPrefix(text, t.prefix); ok && strings.HasPrefix(rest, t.detailStart) {
			return t.code
		}
	}
	return cause.Other
}

// ParseReport converts a robot's reason that has no code: from a released build, from an update record,
// or from a driver. Only the start of the text selects the code, and a program's output never stands there.
func ParseReport(text string) cause.Cause {
	if text == "" {
		return cause.Cause{}
	}
	if c, ok := ParseTurn(text); ok {
		return c
	}
	c := ReportFields(reportCode(text), text)
	c.Shortened = len(text) == maxReport || len(text) < maxReport && len(text) >= maxReport-len(ellipsis) && strings.Contains(text, ellipsis)
	return c
}

// RewordReport returns the sentence for a robot's reason that the replicated state has stored without its code.
func RewordReport(text string) string { return cause.DescribeRobot(ParseReport(text)) }

// QuotesReport reports whether quote, from a rollout's reason, is the sentence for the given reason of a
// health report. The state may have cut the quote further.
func QuotesReport(quote, reason string) bool {
	start, cut := strings.CutSuffix(quote, "…")
	return quote == RewordReport(reason) || cut && strings.HasPrefix(RewordReport(reason), start)
}

// QuoteShortened reports whether a robot's reason that a rollout quotes appears to have been cut.
func QuoteShortened(quote string) bool { return cutQuote.MatchString(quote) }

// VoterTurnRefusal is a voter's response to a request to switch while the named voter is switching.
func VoterTurnRefusal(voter string) string {
	return "waiting: deciding robot " + voter + " is updating"
}

// NoPlaceRefusal is a voter's response to a request to switch while too many robots are catching up.
func NoPlaceRefusal(others int) string {
	return strconv.Itoa(others) + " robots are between two releases already; wait"
}

// ParseTurn converts a voter's refusal that only means that other robots switch first.
func ParseTurn(refusal string) (c cause.Cause, ok bool) {
	if m := voterTurn.FindStringSubmatch(refusal); m != nil {
		return cause.Cause{Code: cause.AwaitsVoter, Detail: "waiting for voter " + m[1] + " to finish updating"}, true
	}
	if m := otherRobots.FindStringSubmatch(refusal); m != nil {
		return cause.Cause{Code: cause.AwaitsOtherRobots, Detail: "waiting: " + m[1] + " other robots are already updating"}, true
	}
	return c, false
}

// ReportFields returns the cause with a known code whose fields text holds. It is the inverse of
// ReportText. A text without the code's prefix is all detail.
func ReportFields(code cause.Code, text string) cause.Cause {
	c, t := cause.Cause{Code: code}, reportTextOf(code)
	if m := retryNote.FindStringSubmatch(text); m != nil {
		c.Retry, text = m[1], text[len(m[0]):]
	}
	if c.Detail = text; strings.HasPrefix(text, t.prefix) {
		c.Detail = strings.TrimPrefix(text[len(t.prefix):], t.separator)
	}
	switch code {
	case cause.StoppedLocally, cause.StoppedRemotely:
		if m := stopCommand.FindStringSubmatch(c.Detail); m != nil {
			c.Detail, c.Command = m[1], m[2]
		}
	case cause.PiecesUnavailable:
		if _, err := fmt.Sscanf(c.Detail, piecesFormat, &c.Count, &c.Total); err == nil {
			c.Detail = ""
		}
	case cause.NoDiskSpace: // store.ErrFull has one more word
		c.Detail = strings.TrimPrefix(strings.TrimPrefix(c.Detail, " left"), ": ")
	case cause.FormerComponents:
		c.Components = slices.DeleteFunc(strings.Split(c.Detail, ", "), func(name string) bool { return strings.Contains(name, ellipsis) })
	}
	return c
}

// ReportText returns a robot's cause as released builds read it, at full length. A detail that they
// would take for another code is put in quotes.
func ReportText(c cause.Cause) string {
	t := reportTextOf(c.Code)
	if c.Code == cause.PiecesUnavailable {
		c.Detail = fmt.Sprintf(piecesFormat, c.Count, c.Total)
	}
	text := cause.Compose(c, t.prefix+t.separator)
	if seen := reportCode(text); seen != c.Code && seen != cause.Other && t.detailStart == "" {
		c.Detail = strconv.Quote(c.Detail)
		return cause.Compose(c, t.prefix+t.separator)
	}
	return text
}

// ShortReportText is like ReportText, but fits a health report. It also reports whether a part is missing.
func ShortReportText(c cause.Cause) (text string, shortened bool) {
	text = ReportText(c)
	if len(text) <= maxReport {
		return text, c.Shortened
	}
	end := ellipsis
	if i := strings.LastIndex(text, ", "); c.Code == cause.ProbesFailing && len(text)-i < maxReport/2 {
		end += text[i:] // keep the time
	}
	return human.Clip(text, maxReport-len(end)) + end, true
}

// ReportedWindow reports whether a reason, as released builds match it, shows a robot that cannot switch
// because of an update window, and whether that ends when the window opens.
func ReportedWindow(text string) (blocked, opensLater bool) {
	opensLater = strings.HasPrefix(text, ReportWindowClosed)
	return opensLater || strings.HasPrefix(text, ReportWindowUnusable), opensLater
}

// StopText returns a manual stop as the JSON key program_cause holds it: without the word "stopped".
func StopText(c cause.Cause) string { return strings.TrimPrefix(ReportText(c), "stopped ") }

// ParseStop is the inverse of StopText. It returns the zero Cause for any other text.
func ParseStop(text string) cause.Cause {
	if c := ParseReport("stopped " + text); c.Code.ManualStop() {
		return c
	}
	return cause.Cause{}
}
