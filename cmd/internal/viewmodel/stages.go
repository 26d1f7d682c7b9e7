package viewmodel

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// stageOrder lists the API names of the stages in order.
var stageOrder = []string{
	order.Verify.String(), order.Sim.String(), order.HIL.String(), order.Canary.String(),
	order.Wave.String(), order.Soak.String(), order.Done.String(),
}

// phasesWithImage lists the phases in which a robot has the image but has not committed it.
var phasesWithImage = []string{
	member.Fetched.String(), member.Staging.String(), member.Staged.String(),
	member.Armed.String(), member.Trial.String(),
}

func (l *Responses) rollout(r *node.RolloutView, members map[string]*Member, before *Frame) Rollout {
	out := Rollout{
		ID: r.ID, Component: r.Component, From: version(r.From), To: r.Release.String(), Plan: r.Plan, Status: r.Status, Final: r.Final,
		Mark: statusMark(r.Status), Started: l.Started[r.ID].UTC(), Text: r.Text, Details: []string{}, Metrics: []node.CourseMetric{}, Step: stepOf(r),
	}
	was := before.Rollout(r.ID)
	switch {
	case was != nil && !was.Started.IsZero():
		out.Started = was.Started
	case was == nil && out.Started.IsZero() && !before.Time.IsZero() && before.Head.StaleReason == "":
		out.Started = l.Status.Time.UTC().Truncate(time.Millisecond) // it started since the previous frame
	}
	if x := l.Explain; x != nil && x.Rollout == r.ID && (l.explained == "" || l.explained == out.Step || x.CodeValue() == node.ExplainAlarm) { // otherwise the explanation is stale
		out.Details, out.Next = nonNil(x.Details), x.Next
		if x.Code == order.Running.String() && r.StageValue() != order.Sim && r.StageValue() != order.HIL {
			out.Next = "" // the only step is to watch, which the viewer does
		}
	}
	if n := r.Counts; n != nil {
		out.Robots, out.Unknown = n.Robots-n.Apart, n.Unknown
	}
	updated := l.updated(r, members)
	for _, m := range members {
		if p := m.Program(r.Component); updated[m.Name] {
			out.Run, out.Fetched = out.Run+1, out.Fetched+1
		} else if p != nil && (p.Runs == out.To && p.PhaseValue() != member.Reverting || p.Release == out.To && slices.Contains(phasesWithImage, p.Phase)) {
			out.Fetched++
		}
	}
	if r.Updated == nil && r.Counts != nil && r.Counts.Unknown == 0 { // an older agent
		out.Run = r.Counts.Committed
	}
	out.Unknown = min(out.Unknown, countUnknown(slices.Collect(maps.Keys(members)), members)) // a robot's own view may fill the gap
	course := l.Courses[r.ID]
	if course == nil {
		out.Stages = []Stage{openStage(r, members, updated)}
		return out
	}
	out.StagesBy, out.Metrics, out.Stages = string(course.ToldBy), nonNil(course.Metrics), []Stage{}
	for i := range course.Stages {
		s := stage(r, course, i, members, updated, l.Status.Time)
		if was != nil && i < len(was.Stages) && !s.SoakEnds.IsZero() {
			s.SoakEnds = steady(s.SoakEnds, was.Stages[i].SoakEnds)
		}
		out.Stages = append(out.Stages, s)
	}
	return out
}

func stepOf(r *node.RolloutView) string {
	return fmt.Sprint([]any{r.ID, r.Status, r.Stage, r.Wave, r.Batch, len(r.Open), len(r.Missing), crc32.ChecksumIEEE([]byte(r.Reason))})
}

func statusMark(status string) Mark {
	switch status {
	case order.Running.String():
		return Busy
	case order.Held.String():
		return Waiting
	case order.Finished.String():
		return Done
	case order.Superseded.String():
		return Idle
	}
	return Failed
}

// hasCommitted reports whether p, which may be nil, has committed the given version and is not
// known to have stopped running it.
func hasCommitted(p *Program, version string) bool {
	return p != nil && p.Runs == version && !p.State.NotRunning() && p.PhaseValue() != member.Trial && p.PhaseValue() != member.Reverting
}

// updated returns the set of robots that the node counts as updated. It infers the state only if the
// node is an older agent, or has no report from the robot.
func (l *Responses) updated(r *node.RolloutView, members map[string]*Member) map[string]bool {
	out := map[string]bool{}
	for i := range l.Nodes.Nodes {
		if w := &l.Nodes.Nodes[i]; r.Updated == nil || len(w.Reports) == 0 {
			p := members[string(w.ID)].Program(r.Component)
			out[string(w.ID)] = hasCommitted(p, r.Release.String()) && p.Mark != Failed
		}
	}
	for _, name := range r.Updated {
		out[name] = true
	}
	return out
}

func countUpdated(robots []string, updated map[string]bool) int {
	return lists.Count(robots, func(name string) bool { return updated[name] })
}

// countUnknown counts the named robots about whose programs nothing is known.
func countUnknown(names []string, members map[string]*Member) int {
	return lists.Count(names, func(name string) bool {
		m := members[name]
		return m != nil && m.Robot && len(m.Programs) == 0
	})
}

// openStage builds the rollout's current stage from r alone. It is the fallback when no voter has
// reported the full list of stages.
func openStage(r *node.RolloutView, members map[string]*Member, updated map[string]bool) Stage {
	return Stage{
		Name: terms.Stage(r.Stage, r.Wave), Mark: statusMark(r.Status), Open: true,
		Robots: nonNil(r.Opened), Run: countUpdated(r.Opened, updated), Unknown: countUnknown(r.Opened, members), Batch: nonNil(r.Open),
	}
}

func stage(r *node.RolloutView, course *node.Course, i int, members map[string]*Member, updated map[string]bool, now time.Time) Stage {
	c := &course.Stages[i]
	s := Stage{
		Name: terms.Stage(c.Stage, c.Wave), Mark: Idle, Robots: nonNil(c.Robots), Run: countUpdated(c.Robots, updated), Unknown: countUnknown(c.Robots, members), Batch: []string{},
		All: c.StageValue() == order.Soak, Rule: describeGate(c, course.InUse), SoakSeconds: c.SoakSeconds,
	}
	ahead := slices.Index(stageOrder, c.Stage) - slices.Index(stageOrder, r.Stage)
	if ahead == 0 && c.StageValue() == order.Wave {
		ahead = int(c.Wave) - int(r.Wave)
	}
	switch {
	case ahead < 0:
		s.Mark = Done
	case ahead == 0:
		s.Mark, s.Open = statusMark(r.Status), true
		if r.StatusValue() == order.Running {
			s.Batch = nonNil(r.Open)
		}
		if r.StatusValue() == order.Running && len(r.Open) == 0 {
			s.SoakEnds = soakEnd(r, c, members, now)
		}
	}
	return s
}

// soakEnd estimates when a stage's soak time ends, assuming that the stage's updated robots stay
// healthy and in use. It returns zero if no robot runs the release, or if the soak time has already
// ended.
func soakEnd(r *node.RolloutView, c *node.CourseStage, members map[string]*Member, now time.Time) time.Time {
	var left, sum time.Duration
	watched := 0
	for _, name := range c.Robots {
		if m := members[name]; m != nil && m.Mark != Offline && hasCommitted(m.Program(r.Component), r.Release.String()) {
			p := m.Program(r.Component)
			healthy := time.Duration(p.HealthySeconds)*time.Second + now.Sub(p.ReportedAt)
			left, sum, watched = max(left, time.Duration(c.SoakSeconds)*time.Second-healthy), sum+healthy, watched+1
		}
	}
	if watched > 0 {
		left = max(left, (time.Duration(c.ExposureSeconds)*time.Second-sum)/time.Duration(watched))
	}
	if left <= 0 {
		return time.Time{}
	}
	return now.UTC().Add(left).Truncate(time.Second)
}
