package viewmodel

import (
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/update"
)

// phaseFormats describes each phase, with a placeholder for the release.
var phaseFormats = map[member.Phase]string{
	member.Fetching:  "is downloading %s",
	member.Fetched:   "has downloaded %s",
	member.Staging:   "is staging %s",
	member.Staged:    "is ready to activate %s",
	member.Armed:     "is preparing to activate %s",
	member.Trial:     "has %s on trial",
	member.Reverting: "is rolling back from %s",
	member.Reverted:  "has rolled back from %s",
}

// Link describes how a member is connected, such as "relayed, metered". It returns "" for an
// ordinary connection, and for an offline member unless the failure of a relay is the reason.
func Link(w *node.NodeView) string {
	switch {
	case w.Relayed && w.Metered:
		return "relayed, metered"
	case w.Relayed:
		return "relayed"
	case w.Metered:
		return "metered"
	}
	return w.DescribeLostRelays()
}

// Role describes a member's role, and whether its update lock is locked.
func Role(w *node.NodeView) string {
	text := w.Role
	switch {
	case w.Leader:
		text += ", leader"
	case w.Voter:
		text += ", voter"
	}
	if w.Held {
		text += ", update lock held"
	}
	return text
}

// DescribeReport describes a robot's progress with the release in its report.
func DescribeReport(rep *node.ReportView) string {
	why := ""
	if rep.Reason != "" {
		why = ": " + rep.Why()
	}
	release, running := rep.Release.Describe(rep.Component), rep.Running.Describe(rep.Component)
	switch {
	case rep.DescribeProblem() != "" && rep.Program != member.ProgramUnhealthy && rep.PhaseValue() != member.Trial && rep.PhaseValue() != member.Reverting,
		rep.Program == member.ProgramUnhealthy && rep.PhaseValue() == member.Reverted:
		return rep.DescribeProblem()
	case rep.Release == nil, rep.Stale && rep.Release.Ref() == rep.Running.Ref():
		return rep.Describe() + why
	case rep.ResultValue() == member.Failed && rep.Running != nil && rep.Running.Digest == rep.Release.Digest && !rep.Program.NotRunning():
		if rep.Component == fleetconfig.Component {
			return rep.Describe() + ", with which a program is unhealthy" + why
		}
		return fmt.Sprintf("runs %s, which is unhealthy%s", running, why)
	case rep.ResultValue() == member.Failed && rep.Cause().Code == cause.ManualRollback:
		return fmt.Sprintf("has left %s and %s%s", release, rep.Describe(), why)
	case rep.ResultValue() == member.Failed:
		return fmt.Sprintf("failed to update to %s and %s%s", release, rep.Describe(), why)
	case rep.PhaseValue() == member.Committed:
		return rep.Describe()
	case rep.PhaseValue() == member.Idle:
		return fmt.Sprintf("stays on %s%s", running, why)
	}
	if format, ok := phaseFormats[rep.PhaseValue()]; ok {
		return fmt.Sprintf(format, release) + why
	}
	return fmt.Sprintf("is in phase %s of %s%s", rep.Phase, release, why)
}

// FormatRunning returns a short count of the robots that run a release, such as "3/4 updated". Robots
// without a report are counted apart, because they may run it too.
func FormatRunning(running, unknown, robots int) string {
	switch {
	case unknown == 0:
		return fmt.Sprintf("%d/%d updated", running, robots)
	case unknown >= robots:
		return "no reports yet"
	}
	return fmt.Sprintf("%d/%d updated, %d unknown", running, robots, unknown)
}

// describeGate describes the conditions that a stage must meet before the rollout continues.
func describeGate(s *node.CourseStage, inUse bool) string {
	switch s.StageValue() {
	case order.Sim:
		return "requires a signed simulation result"
	case order.HIL:
		return "requires a signed bench test result"
	}
	var rule []string
	if s.SoakSeconds > 0 {
		rule = append(rule, formatSeconds(uint64(s.SoakSeconds))+" each")
	}
	if s.ExposureSeconds > 0 {
		rule = append(rule, formatSeconds(s.ExposureSeconds)+" total")
	}
	if len(rule) > 0 {
		rule[0] = "soak " + rule[0]
		if inUse {
			rule = append(rule, "while in use")
		}
	}
	failures := human.Count(int(s.MayFail), "failure")
	if s.MayFail == 0 {
		failures = "no failures"
	}
	return strings.Join(append(rule, failures+" allowed"), ", ")
}

// formatSeconds formats a duration without trailing zero units: 1h, 1m30s.
func formatSeconds(seconds uint64) string {
	return human.FormatDuration(time.Duration(seconds) * time.Second)
}

func version(r *node.ReleaseName) string {
	if r == nil {
		return ""
	}
	return r.String()
}

// noSettings is the version that a robot reports before its first fleet configuration.
var noSettings = version(&node.ReleaseName{Component: fleetconfig.Component, Digest: update.Packaged.Digest})

// isSettings reports whether p is the fleet configuration. Robots report it like a program.
func (p *Program) isSettings() bool { return p.Component == fleetconfig.Component }

// settled reports whether p has no update in progress and no problem.
func (p *Program) settled() bool { return p.Mark == Done || p.Mark == Idle }

// describeSettings replaces the wording for a program with that for the fleet configuration.
func (p *Program) describeSettings() {
	if p.Runs == noSettings {
		p.Runs = ""
	}
	switch {
	case !p.settled() || p.PhaseValue() != member.Committed:
	case p.Runs == "":
		p.Text = "has no settings"
	default:
		p.Text = "has " + fleetconfig.DescribeVersion(p.Runs)
	}
}
