package member

import (
	"math"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
)

// Reports cannot gain fields, and have room for only one more metric. Its value holds these bit fields.
// A report in which all of them are zero omits it.
const (
	extraMetric = "extra"

	causeBits         = 0xff // an index into causeCodes
	shortenedBit      = 0x100
	healthyBeforeBits = math.MaxUint32 << healthyBeforeAt
	healthyBeforeAt   = 9
)

// causeCodes numbers the causes, so new codes must be appended. Number 0 is a report without a code.
var causeCodes = [...]cause.Code{
	"", cause.Other, cause.ProgramExited, cause.StartFailed, cause.ProbesFailing, cause.KeepsExiting, cause.CrashLoop,
	cause.StoppedLocally, cause.StoppedRemotely, cause.TrialResumed, cause.NoPreviousRelease,
	cause.DownloadPaused, cause.PiecesUnavailable, cause.AwaitsComponent, cause.MissingComponent,
	cause.AwaitsQuorum, cause.AwaitsVoter, cause.AwaitsOtherRobots,
	cause.OutsideWindow, cause.WindowUnusable, cause.WindowsDisjoint, cause.WindowClockUnsynchronized, cause.WindowClockWrong,
	cause.ClockUnsynchronized, cause.ClockWrong,
	cause.NoDiskSpace, cause.NoInodes, cause.DiskUnwritable, cause.FilesModified, cause.FilesAdded, cause.FormerComponents,
}

func isExtra(m Metric) bool { return m.Name == extraMetric }

func (h *Health) extra() int64 {
	if i := slices.IndexFunc(h.Metrics, isExtra); i >= 0 {
		return h.Metrics[i].Value
	}
	return 0
}

// setExtra replaces the bits in mask.
func (h *Health) setExtra(mask, value int64) {
	value |= h.extra() &^ mask
	if h.Metrics = slices.DeleteFunc(slices.Clone(h.Metrics), isExtra); value != 0 {
		h.Metrics = append(h.Metrics, Metric{Name: extraMetric, Value: value})
	}
}

// SetCause replaces the report's cause. Its code travels in a metric. Its fields travel in Reason, in
// the wording that older builds read, and are cut to MaxReason bytes.
func (h *Health) SetCause(c cause.Cause) {
	value := int64(slices.Index(causeCodes[:], c.Code))
	if value < 0 {
		value = int64(slices.Index(causeCodes[:], cause.Other))
	}
	text, shortened := legacy.ShortReportText(c)
	if h.Reason = text; shortened {
		value |= shortenedBit
	}
	h.setExtra(causeBits|shortenedBit, value)
}

// Cause returns the reason for the report's phase and result. It is zero if there is none. The code of
// an older build's report is derived from its text, and a newer build's unknown code is cause.Other.
func (h *Health) Cause() cause.Cause {
	extra := h.extra()
	number, code := int(extra&causeBits), cause.Other
	if number == 0 {
		return legacy.ParseReport(h.Reason)
	} else if number < len(causeCodes) {
		code = causeCodes[number]
	}
	c := legacy.ReportFields(code, h.Reason)
	c.Shortened = extra&shortenedBit != 0
	return c
}

// SetHealthyBefore adds the seconds for which the running release was healthy in earlier boots.
func (h *Health) SetHealthyBefore(seconds uint32) {
	h.setExtra(healthyBeforeBits, int64(seconds)<<healthyBeforeAt)
}

// HealthyBefore returns the seconds for which the running release was healthy in earlier boots during
// its rollout. It is 0 if the report does not state them.
func (h *Health) HealthyBefore() uint32 { return uint32(h.extra() >> healthyBeforeAt) }
