package model

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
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

// Cause is like [ReportView.Cause].
func (c *ComponentView) Cause() cause.Cause { return causeOrLegacy(c.ReasonCause, c.Reason) }

// Why returns the sentence for Cause.
func (c *ComponentView) Why() string { return cause.DescribeRobot(c.Cause()) }

// Stop returns Stopped as a cause.
func (c *ComponentView) Stop() cause.Cause { return causeOrLegacy(c.StopCause, c.Stopped) }

// Stop returns the manual stop of the program, or the zero Cause if there is none or it is unknown.
func (r *ReportView) Stop() cause.Cause {
	switch {
	case r.StopCause != nil:
		return *r.StopCause
	case r.Program == member.ProgramStopped:
		return legacy.ParseStop(r.ProgramCause)
	}
	return cause.Cause{}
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
		if stop := r.Stop(); stop.Command != "" && r.Program == member.ProgramStopped {
			return r.Describe() + " " + DescribeStop(stop)
		}
		return human.WithCause(r.Describe(), r.ProgramCause)
	}
	failed := "failed to update to " + r.Release.Describe(r.Component)
	if r.Reason != "" {
		failed += " (" + r.Why() + ")"
	}
	if r.Stale || !r.Program.Failing() {
		return human.WithCause(failed+", and "+r.Describe(), r.ProgramCause)
	}
	return human.WithCause(fmt.Sprintf("%s, and %s is also %s", failed, r.Running, r.Program), r.ProgramCause)
}
