package model

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/gossip/member"
)

// ProgramState is the state of a component's program. Package member defines the values, because
// health reports carry them.
type ProgramState = member.ProgramState

// Describe states which release is installed and whether it runs, as a sentence without a subject:
// "runs 1.0", or "has 1.0 installed, but it is crash-looping". It leaves out the cause.
func (r *ReportView) Describe() string {
	return describeProgram(r.Component, r.Running, r.Program, r.Stale)
}

// Describe is like [ReportView.Describe].
func (c *ComponentView) Describe() string {
	return describeProgram(c.Name, c.Running, c.Program, false)
}

func describeProgram(component string, installed *ReleaseName, s ProgramState, stale bool) string {
	switch {
	case component == fleetconfig.Component:
		return describeSettings(installed, stale)
	case stale && installed != nil && (s.NotRunning() || s.Failing()):
		return fmt.Sprintf("had %s installed at its last report, and the program was %s", installed, s)
	case stale:
		return fmt.Sprintf("had %s installed at its last report", installed)
	case installed == nil:
		return "has no release installed"
	case s.NotRunning():
		return fmt.Sprintf("has %s installed, but the program is %s", installed, s)
	case s == member.ProgramUnhealthy:
		return fmt.Sprintf("runs %s, which is unhealthy", installed)
	case s == member.ProgramUnknown:
		return fmt.Sprintf("has %s installed (unknown whether it is running)", installed)
	}
	return fmt.Sprintf("runs %s", installed)
}

// DescribeProblem describes a program that is failing or stopped, with the cause, as a sentence
// without a subject. If a newer release failed first, it keeps the causes of the two releases apart.
// It returns "" for any other program.
func (r *ReportView) DescribeProblem() string {
	if r.Running == nil || !r.Program.Failing() && !r.Program.NotRunning() {
		return ""
	}
	if r.ResultValue() != member.Failed || r.Release == nil || r.Release.Digest == r.Running.Digest {
		if stop := DescribeStop(r.ProgramCause); r.Program == member.ProgramStopped && stop != r.ProgramCause {
			return r.Describe() + " " + stop
		}
		return withCause(r.Describe(), r.ProgramCause)
	}
	failed := "failed to update to " + DescribeRelease(r.Component, r.Release)
	if r.Reason != "" {
		failed += " (" + DisplayReason(r.Reason) + ")"
	}
	if r.Stale || !r.Program.Failing() {
		return withCause(failed+", and "+r.Describe(), r.ProgramCause)
	}
	return withCause(fmt.Sprintf("%s, and %s is also %s", failed, r.Running, r.Program), r.ProgramCause)
}

func withCause(text, cause string) string {
	if cause == "" {
		return text
	}
	return text + ": " + DisplayReason(cause)
}
