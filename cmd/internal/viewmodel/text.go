package viewmodel

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// StageName returns the display name of a stage. wave is 0 if it is unknown.
func StageName(stage string, wave uint8) string {
	if stage == order.Wave.String() && wave > 0 {
		return fmt.Sprintf("wave %d", wave)
	}
	return cmp.Or(stageNames[stage], stage)
}

// stageNames maps the stages with cryptic API names to display names.
var stageNames = map[string]string{
	order.Sim.String():  "simulation",
	order.HIL.String():  "bench test",
	order.Soak.String(): "final watch",
}

// DescribeState returns the display text for a member's presence.
func DescribeState(w *node.NodeView) string {
	switch {
	case w.Revoked:
		return "revoked"
	case w.Self:
		return "here"
	case w.State == gossip.Left.String() || w.Leaving:
		return "switched off"
	case w.State == "unheard":
		return "not heard yet"
	}
	return w.State
}

// DescribeRole returns the display text for a member's role.
func DescribeRole(w *node.NodeView) string {
	text := w.Role
	switch {
	case w.Leader:
		text += ", leads"
	case w.Voter:
		text += ", decides"
	}
	if w.Held {
		text += ", update lock closed"
	}
	return text
}

// DescribeReport describes a robot's progress with the release in its report.
func DescribeReport(rep *node.ReportView) string {
	why := ""
	if rep.Reason != "" {
		why = ": " + rep.Reason
	}
	switch {
	case rep.DescribeProblem() != "" && rep.Program != member.ProgramUnhealthy && rep.Phase != member.Trial.String() && rep.Phase != member.Reverting.String(),
		rep.Program == member.ProgramUnhealthy && rep.Phase == member.Reverted.String():
		return rep.DescribeProblem()
	case rep.Release == nil, rep.Stale && rep.Release.Ref() == rep.Running.Ref():
		return rep.Describe() + why
	case rep.Result == member.Failed.String() && rep.Running != nil && rep.Running.Digest == rep.Release.Digest && !rep.Program.NotRunning():
		return fmt.Sprintf("runs %s and is not well%s", rep.Running, why)
	case rep.Result == member.Failed.String():
		return fmt.Sprintf("failed with %s, %s%s", rep.Release, rep.Describe(), why)
	case rep.Phase == member.Committed.String():
		return rep.Describe()
	case rep.Phase == member.Idle.String():
		return fmt.Sprintf("keeps %s%s", rep.Running, why)
	}
	return fmt.Sprintf("%s %s%s", rep.Phase, rep.Release, why)
}

// FormatRunning returns a short count of the robots that run a release, such as "3/4 run it". Robots
// without a report are counted apart, because they may run it too.
func FormatRunning(running, unknown, robots int) string {
	switch {
	case unknown == 0:
		return fmt.Sprintf("%d/%d run it", running, robots)
	case unknown >= robots:
		return "no reports yet"
	}
	return fmt.Sprintf("%d/%d run it, %d unknown", running, robots-unknown, unknown)
}

// describeGate describes the conditions that a stage must meet before the rollout continues.
func describeGate(s *node.CourseStage, inUse bool) string {
	switch s.Stage {
	case order.Sim.String():
		return "waits for the signed result of a simulation"
	case order.HIL.String():
		return "waits for the signed result of the bench"
	}
	var rule []string
	if s.SoakSeconds > 0 {
		rule = append(rule, "each well for "+formatSeconds(uint64(s.SoakSeconds)))
	}
	if s.ExposureSeconds > 0 {
		rule = append(rule, formatSeconds(s.ExposureSeconds)+" together")
	}
	if len(rule) > 0 && inUse {
		rule = append(rule, "while at work")
	}
	if s.MayFail == 0 {
		return strings.Join(append(rule, "none may fail"), ", ")
	}
	return strings.Join(append(rule, fmt.Sprintf("%d may fail", s.MayFail)), ", ")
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
