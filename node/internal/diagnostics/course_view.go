package diagnostics

import (
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

// CourseSchema is that of a Course.
const CourseSchema = "starling.course/v1"

// A Course is the way of a rollout from its first stage to its last, as a deciding robot has it.
type Course struct {
	Schema  string    `json:"schema"`
	Time    time.Time `json:"time"`
	ToldBy  member.ID `json:"told_by"`
	Rollout uint64    `json:"rollout"`
	// Stages are in their order, without those that it leaves out.
	Stages []CourseStage `json:"stages"`
	// InUse says that robots count as watched only while they work.
	InUse bool `json:"in_use"`
	// Metrics are those that the plan watches.
	Metrics []CourseMetric `json:"metrics"`
}

// A CourseStage is who switches in one stage, and what its gate asks for.
type CourseStage struct {
	Stage string `json:"stage"` // as in RolloutView
	Wave  uint8  `json:"wave,omitempty"`
	// Robots switch in it; in the stage soak they are all that are watched.
	Robots  []string `json:"robots"`
	MayFail int      `json:"may_fail"`
	// Each must be well for SoakSeconds, and all together for ExposureSeconds.
	SoakSeconds     uint32 `json:"soak_seconds"`
	ExposureSeconds uint64 `json:"exposure_seconds"`
}

// A CourseMetric is a metric that a plan watches.
type CourseMetric struct {
	Name          string `json:"name"`
	LimitPermille int16  `json:"limit_permille"` // by how much it may rise or, if negative, fall
	// Finding is what the newest comparison has found, as a sentence; empty before the first.
	// Holds says that this holds the rollout.
	Finding string `json:"finding,omitempty"`
	Holds   bool   `json:"holds"`
}
