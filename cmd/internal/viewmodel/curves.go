package viewmodel

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/node"
)

const (
	// maxPoints limits the points of a rollout. At the limit, every second point is dropped and the
	// sampling interval doubles.
	maxPoints = 600
	// firstStep is the initial sampling interval.
	firstStep = 500 * time.Millisecond
	// maxCurveMetrics limits the metrics in one point.
	maxCurveMetrics = 32
)

// Curves holds the time series of one rollout.
type Curves struct {
	Rollout uint64 `json:"rollout"`
	// Start is the start of the rollout, or when it was first observed if the start is unknown.
	Start time.Time `json:"began"`
	// Rehearsed is the last time at which the rollout was waiting for a simulation or bench test
	// result. It is the origin of a forecast's time axis.
	Rehearsed time.Time `json:"rehearsed,omitzero"`
	Points    []Point   `json:"points"`
	Forecast  *Forecast `json:"forecast,omitempty"`

	plan  string
	step  time.Duration
	ended bool
}

// A Point is one sample of Curves.
type Point struct {
	Time time.Time `json:"time"`
	// Robots, Fetched and Run are the counters of the Rollout.
	Robots  int `json:"robots"`
	Fetched int `json:"fetched"`
	Run     int `json:"run"`
	// Metrics summarises the latest values from the reachable robots, by metric name.
	Metrics map[string]Groups `json:"metrics,omitempty"`
}

// Groups summarises a metric separately for the robots that run the new release, on trial or
// committed, and for the other robots.
type Groups struct {
	New    *Spread `json:"new,omitempty"`
	Others *Spread `json:"others,omitempty"`
}

// A Spread is the minimum, median and maximum of a metric over a set of robots.
type Spread struct {
	Robots int     `json:"robots"`
	Low    float64 `json:"low"`
	Median float64 `json:"median"`
	High   float64 `json:"high"`
}

// add adds a point from the frame f to the time series, if a point is due. Sampling normally stops
// when the rollout has ended. For a completed rollout, sampling continues until all robots run the
// release.
func (c *Curves) add(f *Frame, r *Rollout) {
	if !r.Started.IsZero() {
		c.Start = r.Started
	}
	if slices.ContainsFunc(r.Stages, func(s Stage) bool {
		return s.Open && (s.Name == terms.Stage(order.Sim.String(), 0) || s.Name == terms.Stage(order.HIL.String(), 0))
	}) {
		c.Rehearsed = f.Time
	}
	ends := r.Final && (r.StatusValue() != order.Finished || r.Run >= r.Robots)
	if n := len(c.Points); c.ended && ends || r.Unknown > 0 && r.Unknown >= r.Robots || f.Head.StaleReason != "" || n > 0 && !ends && f.Time.Sub(c.Points[n-1].Time) < c.step {
		return
	}
	if c.ended = ends; len(c.Points) == maxPoints {
		var half []Point // a new slice, because readers may hold the old one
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
		if m.Own == nil || m.Mark == Offline {
			continue
		}
		for _, p := range m.Own.Programs { // the release that ran when the values were reported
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
	return slices.ContainsFunc(r.Metrics, func(m node.CourseMetric) bool { return m.Name == metric })
}

func spread(values []float64) *Spread {
	n := len(values)
	if n == 0 {
		return nil
	}
	slices.Sort(values)
	return &Spread{Robots: n, Low: values[0], Median: values[(n-1)/2]/2 + values[n/2]/2, High: values[n-1]}
}

const (
	// ForecastSchema is the value of Forecast.Schema.
	ForecastSchema = "starling.forecast/v1"
	// MaxForecastPoints limits the length of Forecast.Points.
	MaxForecastPoints = 200
	maxForecastBytes  = 1 << 20
)

// A Forecast summarises the runs of a rehearsal, for comparison with a real rollout of the same
// plan.
type Forecast struct {
	Schema string `json:"schema"`
	Plan   string `json:"plan"` // the plan's digest, as in Rollout.Plan
	Runs   int    `json:"runs"`
	Points []Band `json:"points"` // ordered by time
}

// A Band holds the 10th, 50th and 90th percentile of the fraction of robots that run the release,
// at a time after the start of the rollout.
type Band struct {
	Seconds float64 `json:"seconds"`
	Low     float64 `json:"low"`
	Median  float64 `json:"median"`
	High    float64 `json:"high"`
}

// ErrNotForecast is returned for a file that was not written by "netsim rehearse --forecast".
var ErrNotForecast = errors.New("is not a forecast file")

// ReadForecast reads and validates a forecast file.
func ReadForecast(path string) (*Forecast, error) {
	data, err := bounded.ReadFile(path, "a forecast", maxForecastBytes)
	if err != nil {
		return nil, err
	}
	var f Forecast
	if err = json.Unmarshal([]byte(strings.TrimPrefix(string(data), "\ufeff")), &f); err == nil {
		err = f.check()
	}
	if err != nil {
		return nil, fmt.Errorf("%s %w: %v", path, ErrNotForecast, err)
	}
	return &f, nil
}

func (f *Forecast) check() error {
	if f.Schema != ForecastSchema || f.Plan == "" || len(f.Points) == 0 || len(f.Points) > MaxForecastPoints {
		return fmt.Errorf("expected the schema %s, a plan, and 1 to %d points", ForecastSchema, MaxForecastPoints)
	}
	for i, p := range f.Points {
		if i > 0 && p.Seconds <= f.Points[i-1].Seconds || p.Low < 0 || p.Low > p.Median || p.Median > p.High || p.High > 1 {
			return fmt.Errorf("data point %d is out of order or has invalid values", i+1)
		}
	}
	return nil
}
