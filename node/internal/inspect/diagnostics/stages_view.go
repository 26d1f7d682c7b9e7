package diagnostics

import (
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
)

// CourseSchema is the schema of Course.
const CourseSchema = "starling.course/v1"

// A Course describes all stages of a rollout, as reported by the voter in ToldBy.
type Course struct {
	Schema  string    `json:"schema"`
	Time    time.Time `json:"time"`
	ToldBy  member.ID `json:"told_by"`
	Rollout uint64    `json:"rollout"`
	// Stages lists the stages in order. Skipped stages are omitted.
	Stages []CourseStage `json:"stages"`
	// InUse is true if soak time counts only while a robot is in use.
	InUse bool `json:"in_use"`
	// Metrics lists the metrics that the plan monitors.
	Metrics []CourseMetric `json:"metrics"`
}

// A CourseStage lists the robots that update in one stage, and the requirements of its gate.
type CourseStage struct {
	Stage string `json:"stage"` // as in RolloutView
	Wave  uint8  `json:"wave,omitempty"`
	// Robots lists the robots that update in this stage. In the soak stage it lists all monitored
	// robots.
	Robots  []string `json:"robots"`
	MayFail int      `json:"may_fail"`
	// Each robot must be healthy for SoakSeconds, and their healthy times must add up to
	// ExposureSeconds.
	SoakSeconds     uint32 `json:"soak_seconds"`
	ExposureSeconds uint64 `json:"exposure_seconds"`
}

// StageValue returns Stage as a constant.
func (s *CourseStage) StageValue() order.Stage { return terms.Parse[order.Stage](s.Stage) }

// A CourseMetric is a metric that a plan monitors.
type CourseMetric struct {
	Name          string `json:"name"`
	LimitPermille int16  `json:"limit_permille"` // the allowed increase or, if negative, decrease
	// Finding describes the result of the newest comparison, and is empty before the first. Holds
	// is true if that result holds the rollout.
	Finding string `json:"finding,omitempty"`
	Holds   bool   `json:"holds"`
}
