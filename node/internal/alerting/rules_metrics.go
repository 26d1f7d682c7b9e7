package alerting

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/internal/alert"
	"github.com/starling-swarm/starling/node/internal/reports"
)

const (
	// hysteresis is how many percentage points a battery or disk must recover beyond its limit
	// before the alert resolves.
	hysteresis = 5
	// maxValueAge is the age, at the time of the response, from which a metric value is ignored.
	maxValueAge = 15 * time.Minute
	// maxBreaches limits the simultaneous threshold alerts of one robot.
	maxBreaches = 8
)

// A pollResult holds the metrics of a robot that the rules need.
type pollResult struct {
	at            time.Time // when the robot was last polled
	known         bool      // the robot responded; otherwise the metrics are empty
	older         bool      // the robot runs a version without metrics
	battery, disk float64   // in percent; NaN if unknown
	breached      []node.MetricTrouble
	// complete is true if thresholds missing from breached are known not to be breached. That takes
	// two consecutive responses, because a robot that has just started has not detected any breach
	// yet.
	complete bool
	before   []node.MetricTrouble // the breaches of the previous response
}

// newPollResult builds the poll result for the response m. The parameter last is the result of the
// previous poll.
func newPollResult(now time.Time, m *node.MetricsView, last pollResult) pollResult {
	fresh := func(name string) float64 {
		if x, ok := m.Metric(name); ok && x.AgeSeconds < int64(maxValueAge/time.Second) {
			return x.Value
		}
		return math.NaN()
	}
	return pollResult{
		at: now, known: true, battery: fresh("battery_percent"), disk: fresh("disk_percent"),
		breached: append([]node.MetricTrouble(nil), m.Breached[:min(len(m.Breached), maxBreaches)]...),
		complete: last.known && len(m.Breached) <= maxBreaches, before: last.breached,
	}
}

// measured returns a member's latest poll result. If the member is offline or has no result, the
// returned values are NaN.
func (v *evaluation) measured(w *node.NodeView) pollResult {
	if a := v.metrics[string(w.ID)]; a.known && w.Online() {
		return a
	}
	return pollResult{battery: math.NaN(), disk: math.NaN()}
}

func battery(v *evaluation) {
	low := float64(v.cfg.BatteryBelow)
	for _, w := range v.members {
		switch id, left := string(w.ID), v.measured(w).battery; {
		case w.Role == member.Operator.String(): // a laptop warns about its own battery
		case left < low:
			v.holds(id, "", 0, alert.Description{Text: fmt.Sprintf("the battery of %s is at %.0f %%", id, math.Floor(left)), Next: "charge it", Over: "the battery of " + id + " is charged again"})
		case !(left >= min(low+hysteresis, (low+100)/2)): // also true for NaN
			v.markUnknown(id, "")
		}
	}
}

func disk(v *evaluation) {
	const next, refuses = "make room there; starling store gc on that machine may help", "refuses"
	full := float64(v.cfg.DiskAbove)
	for _, w := range v.members {
		id := string(w.ID)
		switch used := v.measured(w).disk; {
		case used > full:
			v.holds(id, "", 0, alert.Description{Text: fmt.Sprintf("the disk of %s is %.0f %% full", id, math.Ceil(used)), Next: next, Over: "the disk of " + id + " has room again"})
		case !(used <= max(full-hysteresis, full/2)):
			v.markUnknown(id, "")
		}
		if why := v.diskError(w); why != "" {
			v.holds(id, refuses, 0, alert.Description{Text: id + ": " + why, Next: next, Over: "the disk of " + id + " takes what it must again"})
		} else if !w.Self && (!w.Online() || len(w.Reports) == 0) {
			v.markUnknown(id, refuses)
		}
	}
}

// diskError returns the disk problem that blocks a member's work, or "" if it reports none.
func (v *evaluation) diskError(w *node.NodeView) string {
	if w.Self {
		for _, x := range v.status.Warnings {
			if x.Code == "disk_full" || x.Code == "disk_reserve" || x.Code == "disk_refuses" && !strings.Contains(x.Text, reports.DiskRefuses) {
				return x.Text
			}
		}
	}
	for i := range w.Reports {
		switch r := &w.Reports[i]; {
		case !w.Online():
		case strings.HasPrefix(r.Reason, reports.DiskRefuses):
			return r.Reason
		case strings.HasPrefix(r.Reason, reports.NoRoom) && r.Result == member.Deferred.String():
			return "no room for a release" + strings.TrimPrefix(r.Reason, reports.NoRoom)
		}
	}
	return ""
}

func threshold(v *evaluation) {
	for _, w := range v.members {
		id, a := string(w.ID), v.measured(w)
		if !a.complete {
			v.markUnknown(id, anyName)
		}
		for _, b := range a.before {
			v.markUnknown(id, b.Name)
		}
		for _, b := range a.breached {
			v.holds(id, b.Name, 0, alert.Description{Text: id + ": " + b.Words, Next: "starling metrics " + id, Over: id + " does not breach this threshold any more: " + b.Name})
		}
	}
}
