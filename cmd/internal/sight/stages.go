package sight

import (
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/node"
)

// stageOrder are the stages as documents name them, from the first.
var stageOrder = []string{"verify", "sim", "hil", "canary", "wave", "soak", "done"}

func (l *Look) rollout(r *node.RolloutView, members map[string]*Member, before *Frame) Rollout {
	out := Rollout{
		ID: r.ID, Component: r.Component, From: version(r.From), To: r.Release.String(), Plan: r.Plan, Status: r.Status, Final: r.Final,
		Mark: statusMark(r.Status), Started: l.Started[r.ID].UTC(), Text: r.Text, Details: []string{}, Metrics: []node.CourseMetric{},
	}
	was := before.Rollout(r.ID)
	switch {
	case was != nil && !was.Started.IsZero():
		out.Started = was.Started
	case was == nil && out.Started.IsZero() && !before.Time.IsZero() && before.Head.Lost == "":
		out.Started = l.Status.Time.UTC().Truncate(time.Millisecond) // since the frame before
	}
	if x := l.Explain; x != nil && x.Rollout == r.ID && (strings.Contains(x.Text, r.Text) || x.Code == "alarm") { // else it has moved since
		out.Details, out.Next = orNone(x.Details), x.Next
	}
	if n := r.Counts; n != nil {
		out.Robots = n.Robots - n.Apart
	}
	for _, m := range members {
		if p := m.Program(r.Component); runs(p, out.To) {
			out.Run, out.Fetched = out.Run+1, out.Fetched+1
		} else if p != nil && p.Release == out.To && slices.Contains([]string{"fetched", "staging", "staged", "armed", "trial"}, p.Phase) {
			out.Fetched++
		}
	}
	course := l.Courses[r.ID]
	if course == nil {
		out.Stages = []Stage{openStage(r, members)}
		return out
	}
	out.StagesBy, out.Metrics, out.Stages = string(course.ToldBy), orNone(course.Metrics), []Stage{}
	for i := range course.Stages {
		s := stage(r, course, i, members, l.Status.Time)
		if was != nil && i < len(was.Stages) && !s.WatchEnds.IsZero() {
			s.WatchEnds = steady(s.WatchEnds, was.Stages[i].WatchEnds)
		}
		out.Stages = append(out.Stages, s)
	}
	return out
}

func statusMark(status string) Mark {
	switch status {
	case "running":
		return Busy
	case "held":
		return Waiting
	case "done":
		return Done
	case "superseded":
		return Idle
	}
	return Failed
}

// runs reports whether a program, which may be nil, has committed a version.
func runs(p *Program, version string) bool {
	return p != nil && p.Runs == version && p.Phase != "trial" && p.Phase != "reverting"
}

// running counts the robots that have committed the release of r.
func running(r *node.RolloutView, robots []string, members map[string]*Member) (n int) {
	for _, name := range robots {
		if runs(members[name].Program(r.Component), r.Release.String()) {
			n++
		}
	}
	return n
}

// openStage is what the order alone tells.
func openStage(r *node.RolloutView, members map[string]*Member) Stage {
	return Stage{
		Name: StageWords(r.Stage, r.Wave), Mark: statusMark(r.Status), Open: true,
		Robots: orNone(r.Opened), Run: running(r, r.Opened, members), Batch: orNone(r.Open),
	}
}

func stage(r *node.RolloutView, course *node.Course, i int, members map[string]*Member, now time.Time) Stage {
	c := &course.Stages[i]
	s := Stage{
		Name: StageWords(c.Stage, c.Wave), Mark: Idle, Robots: orNone(c.Robots), Run: running(r, c.Robots, members), Batch: []string{},
		All: c.Stage == "soak", Rule: ruleWords(c, course.InUse), WatchSeconds: c.SoakSeconds,
	}
	ahead := slices.Index(stageOrder, c.Stage) - slices.Index(stageOrder, r.Stage)
	if ahead == 0 && c.Stage == "wave" {
		ahead = int(c.Wave) - int(r.Wave)
	}
	switch {
	case ahead < 0:
		s.Mark = Done
	case ahead == 0:
		s.Mark, s.Open = statusMark(r.Status), true
		if r.Status == "running" {
			s.Batch = orNone(r.Open)
		}
		if r.Status == "running" && len(r.Open) == 0 {
			s.WatchEnds = watchEnds(r, c, members, now)
		}
	}
	return s
}

// watchEnds is when the robots of a stage that run the release will have been well for long enough,
// if all stay so and work; zero if none runs it, or that time has come.
func watchEnds(r *node.RolloutView, c *node.CourseStage, members map[string]*Member, now time.Time) time.Time {
	var left, sum time.Duration
	watched := 0
	for _, name := range c.Robots {
		if m := members[name]; m != nil && m.Mark != Away && runs(m.Program(r.Component), r.Release.String()) {
			p := m.Program(r.Component)
			well := time.Duration(p.WellSeconds)*time.Second + now.Sub(p.Heard)
			left, sum, watched = max(left, time.Duration(c.SoakSeconds)*time.Second-well), sum+well, watched+1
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
