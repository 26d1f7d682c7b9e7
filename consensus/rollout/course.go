package rollout

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// A Course lists the stages and metrics of a rollout. It is for display only.
type Course struct {
	_       struct{} `cbor:",toarray"`
	Stages  []CourseStage
	InUse   bool // see Choice
	Metrics []CourseMetric
}

// A CourseStage is a stage that a rollout enters, with its robots and its gate.
type CourseStage struct {
	_               struct{} `cbor:",toarray"`
	Stage           order.Stage
	Wave            uint8 // 0 unless Stage is order.Wave
	Robots          member.Set
	MayFail         uint16
	SoakSeconds     uint32
	ExposureSeconds uint64
}

// A CourseMetric is a metric that the plan watches, with its result in the latest comparison.
type CourseMetric struct {
	_       struct{} `cbor:",toarray"`
	Watch   Watch
	Finding string // robots are named by index; see Named
	Holds   bool
}

// CourseOf returns the stages and metrics of a running or ended rollout. If the rollout is not in
// the state, it returns nil.
func (s *State) CourseOf(id uint64) *Course {
	for _, r := range append(slices.Clip(s.Beside), s.Rollout) {
		if r != nil && r.ID == id {
			return &Course{Stages: r.courseStages(), InUse: r.Plan.Choice.InUse, Metrics: r.courseMetrics()}
		}
	}
	return nil
}

func (r *Rollout) courseStages() (out []CourseStage) {
	for stage, wave := r.nextStage(order.Verify, 0); stage < order.Done; stage, wave = r.nextStage(stage, wave) {
		c := CourseStage{Stage: stage, Robots: r.cohortOf(stage, wave)}
		if stage == order.Wave {
			c.Wave = wave
		}
		if stage >= order.Canary {
			g := r.gateOf(stage, wave)
			c.MayFail, c.SoakSeconds, c.ExposureSeconds = uint16(g.Limit(g.cohort.Count())), g.SoakSeconds, g.ExposureSeconds
		}
		out = append(out, c)
	}
	return out
}

func (r *Rollout) courseMetrics() (out []CourseMetric) {
	c, held := r.Comparison, r.Held == ByMetrics
	var said []string
	if c != nil {
		said = c.Explain(&r.Plan)
	}
	for i, w := range r.Plan.Metrics {
		m := CourseMetric{Watch: w}
		switch {
		case c == nil:
		case !c.Judged:
			m.Finding = said[0]
		case i < len(c.Findings):
			v := c.Findings[i].Verdict
			m.Finding, m.Holds = said[i], held && (v == Worse || v == Lacking || len(c.Silent) > 0)
			if len(c.Silent) > 0 {
				m.Finding += "; " + because(cause.RolloutMetricsSilent, c.Silent).String()
			}
		}
		out = append(out, m)
	}
	return out
}

// Check validates a course received from another member. The finding texts remain untrusted. The
// error wraps canonical.ErrMalformed.
func (c *Course) Check() error {
	bad := len(c.Metrics) > MaxWatched
	last := 0
	for _, s := range c.Stages {
		place := int(s.Stage)<<8 | int(s.Wave)
		bad = bad || place <= last || s.Stage >= order.Done || (s.Stage == order.Wave) != (s.Wave > 0) || s.Wave > MaxWaves ||
			len(s.Robots) > member.MaxMembers/8
		last = place
	}
	for _, m := range c.Metrics {
		bad = bad || CheckMetricName(m.Watch.Name) != nil
	}
	if bad {
		return fmt.Errorf("course: %w", canonical.ErrMalformed)
	}
	return nil
}
