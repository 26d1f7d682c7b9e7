package member

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
)

// A ProgramState is the state of a component's program. It describes the release in Health.Running,
// which is installed but may not be running.
type ProgramState string

// The states of a program.
const (
	ProgramUnknown      ProgramState = "unknown"       // no report, or an older build's report that does not show it
	ProgramNone         ProgramState = "none"          // no release is installed, and none has failed
	ProgramStarting     ProgramState = "starting"      // started, but not yet known to be healthy
	ProgramRunning      ProgramState = "running"       // running, and has passed its probes
	ProgramUnhealthy    ProgramState = "unhealthy"     // running, but keeps failing its probes
	ProgramCrashLooping ProgramState = "crash-looping" // exits again soon after each start
	ProgramDown         ProgramState = "down"          // has exited, or cannot be started
	ProgramStopped      ProgramState = "stopped"       // stopped manually
)

// Failing reports whether s is down, crash-looping or unhealthy.
func (s ProgramState) Failing() bool {
	return s == ProgramDown || s == ProgramCrashLooping || s == ProgramUnhealthy
}

// NotRunning reports whether an installed program is known not to run: s is down, crash-looping or
// stopped.
func (s ProgramState) NotRunning() bool {
	return s == ProgramDown || s == ProgramCrashLooping || s == ProgramStopped
}

// Reports cannot gain fields, so the state travels in Health.Metrics, which older builds accept and
// ignore. The metric's value is an index into programCodes, so new states must be appended.
const programMetric = "run"

var programCodes = [...]ProgramState{
	ProgramUnknown, ProgramNone, ProgramStarting, ProgramRunning, ProgramUnhealthy, ProgramCrashLooping, ProgramDown, ProgramStopped,
}

// SetProgram adds the state of the program to h. Call it at most once for a report.
func (h *Health) SetProgram(s ProgramState) {
	if code := slices.Index(programCodes[:], s); code >= 0 {
		h.Metrics = append(h.Metrics, Metric{Name: programMetric, Value: int64(code)})
	}
}

// Program returns the state of the program. For the report of an older build, it infers the state
// from the other fields, and returns ProgramUnknown if they do not determine it.
func (h *Health) Program() ProgramState {
	for _, m := range h.Metrics {
		switch {
		case m.Name != programMetric:
		case m.Value < 0 || m.Value >= int64(len(programCodes)):
			return ProgramUnknown
		default:
			return programCodes[m.Value]
		}
	}
	return h.inferProgram()
}

// inferProgram interprets a report without a state.
func (h *Health) inferProgram() ProgramState {
	const stableSeconds = 120 // healthy time that rules out a crash loop
	failed, code := h.Result == Failed, h.Cause().Code
	switch {
	case h.Running.IsZero() && failed:
		return ProgramDown
	case h.Running.IsZero() && h.Phase != Committed:
		return ProgramNone
	case code == cause.StoppedLocally:
		return ProgramStopped
	case h.Phase == Reverting:
		return ProgramUnknown
	case h.Healthy >= stableSeconds:
		return ProgramRunning
	case code == cause.KeepsExiting:
		return ProgramCrashLooping
	case failed && h.Release == h.Running && code == cause.CrashLoop:
		return ProgramCrashLooping
	case failed && h.Release == h.Running:
		return ProgramUnhealthy
	case h.Phase == Trial && h.Result == Unknown: // an exit would have ended the trial
		return ProgramRunning
	case h.Crashes == 0 && (h.Healthy > 0 || h.Result == Good && h.Failures == 0):
		return ProgramRunning
	}
	return ProgramUnknown
}
