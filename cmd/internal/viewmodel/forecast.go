package viewmodel

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bounded"
)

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
