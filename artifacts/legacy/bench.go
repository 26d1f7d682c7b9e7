package legacy

import (
	"slices"
	"strconv"
	"strings"
)

// A bench test records its progress in the reasons of the plans and commands that it signs. Later runs
// read them, including runs of released builds.
const (
	BenchRollback = "a bench run forces the way back"        // see cause.RolloutBenchRollback
	BenchRestart  = "a bench run begins anew"                // see cause.RolloutBenchRestart
	BenchOver     = "the bench run is over; resume to go on" // see cause.RolloutBenchOver

	benchFirst  = "bench run, first install"
	benchSecond = "bench run, second install"
	benchHolds  = ", held afterwards"
)

// A BenchMark is the progress of a bench test, which is stored in the reason of its plan.
type BenchMark struct {
	Second bool   // the rollback has been observed
	Holds  bool   // the rollout is to be paused after the bench stage
	Reason string // the operator's own reason
}

// String returns the reason of a plan with the mark m.
func (m BenchMark) String() string {
	text := benchFirst
	if m.Second {
		text = benchSecond
	}
	if m.Holds {
		text += benchHolds
	}
	return strings.TrimSuffix(text+"; "+m.Reason, "; ")
}

// ParseBenchMark is the inverse of BenchMark.String.
func ParseBenchMark(reason string) (m BenchMark) {
	rest, first := strings.CutPrefix(reason, benchFirst)
	if rest, m.Second = strings.CutPrefix(rest, benchSecond); !first && !m.Second {
		return BenchMark{Reason: reason}
	}
	rest, m.Holds = strings.CutPrefix(rest, benchHolds)
	m.Reason = strings.TrimPrefix(rest, "; ")
	return m
}

// OperatorText returns a person's reason for a plan or a command. It quotes a reason that would be
// mistaken for the progress of a bench test.
func OperatorText(reason string) string {
	if slices.ContainsFunc([]string{BenchRollback, BenchRestart, BenchOver, benchFirst, benchSecond}, func(mark string) bool { return strings.HasPrefix(reason, mark) }) {
		return strconv.Quote(reason)
	}
	return reason
}
