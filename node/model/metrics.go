package model

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
)

// Measure configures what a machine measures, in addition to the metrics that its releases define
// and those passed to Record. The zero value measures nothing.
type Measure struct {
	// Root is the directory that contains proc, sys and etc, which is "/" on a robot. If it is set,
	// the machine collects its built-in metrics and system facts.
	Root string
	// Measures lists the machine's metric sources and thresholds. See install.MachineMeasures.
	install.Measures
}

// MetricsView holds the metrics that a machine reports about itself. Times use the requester's
// clock.
//
// The daemon's built-in metrics are cpu_percent, memory_percent, disk_percent, disk_free_bytes,
// temperature_celsius, battery_percent and program_restarts. A metric is absent if the machine
// cannot measure it.
type MetricsView struct {
	Schema  string       `json:"schema"`
	Node    member.ID    `json:"node"`
	Time    time.Time    `json:"time"`
	Metrics []MetricView `json:"metrics"` // sorted by name
	// Facts holds system information that rarely changes: "system", "kernel", "drivers",
	// "firmware", "hardware".
	Facts map[string]string `json:"facts"`
	// Breached lists the thresholds that are currently breached, and Failing the sources that
	// produce no values.
	Breached []MetricTrouble `json:"breached"`
	Failing  []MetricTrouble `json:"failing"`
}

// MetricView holds the newest value of one metric, regardless of its age.
type MetricView struct {
	Name       string     `json:"name"`
	Value      float64    `json:"value"`
	AgeSeconds int64      `json:"age_seconds"`
	Day        *MetricDay `json:"day,omitempty"` // present if it was requested and there are values
}

// MetricDay summarises the last 24 hours of a metric, to seven significant digits.
type MetricDay struct {
	Count  int64   `json:"count"` // the number of values
	Min    float32 `json:"min"`
	Median float32 `json:"median"`
	Max    float32 `json:"max"`
	// Hours holds the median of each hour, oldest first. An hour without values is nil.
	Hours []*float32 `json:"hours"`
}

// MetricTrouble is a breached threshold or a failing metric source. Its Name stays the same while
// the problem lasts, so it can be used to identify the problem.
type MetricTrouble struct {
	Name  string    `json:"name"`
	Words string    `json:"words"`
	Since time.Time `json:"since"`
}

// Metric returns the metric with the given name.
func (v *MetricsView) Metric(name string) (MetricView, bool) {
	return lists.Find(v.Metrics, func(m MetricView) bool { return m.Name == name })
}
