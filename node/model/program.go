package model

import (
	"cmp"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/internal/wording"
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
		stop := cmp.Or(r.StopCause, new(legacy.ParseStop(r.ProgramCause))) // older agents send only the text
		if stop.Command != "" && r.Program == member.ProgramStopped {
			return r.Describe() + " " + wording.DescribeStop(*stop)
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

// A ProgramTicket lets an operator send one command to a robot within the next few seconds.
type ProgramTicket struct {
	Schema    string `json:"schema"`
	Component string `json:"component"`
	Ticket    string `json:"ticket"`
}

// A ProgramResult is the result of a control.Command.
type ProgramResult struct {
	Schema    string          `json:"schema"`
	Node      string          `json:"node"`
	Component string          `json:"component"`
	Action    control.Action  `json:"action"`  // restart, stop, start, rollback, permit or release
	Outcome   control.Outcome `json:"outcome"` // done, refused or failed
	Text      string          `json:"text"`
	Next      string          `json:"next"` // suggested next step; may be empty
}

// A RetryState describes whether a component can be retried, or how its retry is going.
type RetryState string

// The states of a retry.
const (
	RetryFailed   RetryState = "failed"   // the release has failed on the robot, and can be retried
	RetryUpdating RetryState = "updating" // the robot is preparing the release, or runs it on trial
	RetryWaiting  RetryState = "waiting"  // the update cannot proceed yet, and continues by itself
	RetryCurrent  RetryState = "current"  // the robot has committed the active release
	RetryRefused  RetryState = "refused"  // the robot may not switch to the release
)

// RepairPhase replaces the Phase of a RetryComponent whose installed files are modified or damaged. A retry
// then restores them, and restarts the program.
const RepairPhase = "repair"

// A RetryStatus lists the components of a robot, each with the state of a retry of its active release.
type RetryStatus struct {
	Schema     string           `json:"schema"`
	Node       string           `json:"node"`
	Components []RetryComponent `json:"components"`
}

// A RetryComponent is the state of a retry of one component's active release.
type RetryComponent struct {
	Component string     `cbor:"0,keyasint" json:"component"`
	State     RetryState `cbor:"1,keyasint" json:"state"`    // failed, updating, waiting, current or refused
	Accepted  bool       `cbor:"2,keyasint" json:"accepted"` // this request has started a retry
	Release   string     `cbor:"3,keyasint" json:"release"`  // the version that State refers to
	Phase     string     `cbor:"4,keyasint" json:"phase"`    // the phase of the robot's update
	Reason    string     `cbor:"5,keyasint" json:"reason"`   // the cause of a failure, a wait or a refusal
	Next      string     `cbor:"6,keyasint" json:"next"`     // suggested next step; may be empty
}

// A ProgramRequest stops, starts or restarts a component's program. A program that is a systemd unit
// can also be stopped and started with systemctl.
type ProgramRequest struct {
	Component string `json:"component"` // may be empty if there is only one component
	Action    string `json:"action"`    // "stop", "start" or "restart"
}

// A GateRequest is an application's request to change its update lock.
type GateRequest struct {
	Component string  `json:"component"`
	Action    string  `json:"action"` // "permit", "hold", "renew" or "release"
	Owner     string  `json:"owner"`
	Seconds   float64 `json:"seconds"` // how long a permit or hold is valid
	Reason    string  `json:"reason"`
	// Wait makes the local API delay its response to "renew" for up to this many seconds, until the lease is
	// lost or GateView.UpdateWaiting changes.
	Wait float64 `json:"wait,omitempty"`
}
