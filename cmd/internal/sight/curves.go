package sight

import (
	"slices"
	"time"
)

const (
	// maxPoints bounds the points of a rollout; beyond it every other one goes, and they come half as often.
	maxPoints = 600
	// firstStep is how often they come at first.
	firstStep = 500 * time.Millisecond
	// maxCurveMetrics bounds the metrics of one point.
	maxCurveMetrics = 32
)

// Curves are how a rollout went over time.
type Curves struct {
	Rollout uint64 `json:"rollout"`
	// Began is its start, or else when it was first seen.
	Began time.Time `json:"began"`
	// Rehearsed is the last moment at which it was seen to wait for the result of a simulation or a bench test: a forecast counts from there.
	Rehearsed time.Time `json:"rehearsed,omitzero"`
	Points    []Point   `json:"points"`
	Forecast  *Forecast `json:"forecast,omitempty"`

	plan  string
	step  time.Duration
	ended bool
}

// A Point is one moment of Curves.
type Point struct {
	Time time.Time `json:"time"`
	// Robots, Fetched and Run are those of the Rollout.
	Robots  int `json:"robots"`
	Fetched int `json:"fetched"`
	Run     int `json:"run"`
	// Metrics are by name, as robots that are there had last said them.
	Metrics map[string]Groups `json:"metrics,omitempty"`
}

// Groups are the values of a metric on robots that run the release, on trial or for good, and on the others.
type Groups struct {
	New    *Spread `json:"new,omitempty"`
	Others *Spread `json:"others,omitempty"`
}

// A Spread sums up the values of some robots.
type Spread struct {
	Robots int     `json:"robots"`
	Low    float64 `json:"low"`
	Median float64 `json:"median"`
	High   float64 `json:"high"`
}

// add takes a point from a frame, if one is due. They end with the rollout, once all its robots have followed.
func (c *Curves) add(f *Frame, r *Rollout) {
	if !r.Started.IsZero() {
		c.Began = r.Started
	}
	if slices.ContainsFunc(r.Stages, func(s Stage) bool { return s.Open && (s.Name == stageNames["sim"] || s.Name == stageNames["hil"]) }) {
		c.Rehearsed = f.Time
	}
	ends := r.Final && (r.Status == "done" && r.Run >= r.Robots || r.Status != "done")
	if n := len(c.Points); c.ended && ends || f.Head.Lost != "" || n > 0 && !ends && f.Time.Sub(c.Points[n-1].Time) < c.step {
		return
	}
	if c.ended = ends; len(c.Points) == maxPoints {
		var half []Point // a new list: readers keep the old one
		for i := 0; i < maxPoints; i += 2 {
			half = append(half, c.Points[i])
		}
		c.Points, c.step = half, 2*c.step
	}
	c.Points = append(c.Points, Point{Time: f.Time, Robots: r.Robots, Fetched: r.Fetched, Run: r.Run, Metrics: groups(f, r)})
}

func groups(f *Frame, r *Rollout) map[string]Groups {
	type sides struct{ new, others []float64 }
	values := map[string]*sides{}
	for _, m := range f.Members {
		if m.Own == nil || m.Mark == Away {
			continue
		}
		for _, p := range m.Own.Programs { // what it ran when it said the values
			if p.Component != r.Component {
				continue
			}
			for _, v := range m.Own.Metrics {
				s := values[v.Name]
				if s == nil && (len(values) < maxCurveMetrics || watches(r, v.Name)) {
					s = &sides{}
					values[v.Name] = s
				}
				if s != nil && p.Running == r.To {
					s.new = append(s.new, v.Value)
				} else if s != nil {
					s.others = append(s.others, v.Value)
				}
			}
		}
	}
	out := make(map[string]Groups, len(values))
	for name, s := range values {
		out[name] = Groups{spread(s.new), spread(s.others)}
	}
	return out
}

func watches(r *Rollout, metric string) bool {
	for _, m := range r.Metrics {
		if m.Name == metric {
			return true
		}
	}
	return false
}

func spread(values []float64) *Spread {
	n := len(values)
	if n == 0 {
		return nil
	}
	slices.Sort(values)
	return &Spread{Robots: n, Low: values[0], Median: values[(n-1)/2]/2 + values[n/2]/2, High: values[n-1]}
}
