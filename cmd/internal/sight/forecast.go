package sight

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bounded"
)

const (
	// ForecastSchema is that of a Forecast.
	ForecastSchema = "starling.forecast/v1"
	// MaxForecastPoints bounds Forecast.Points.
	MaxForecastPoints = 200
	maxForecastBytes  = 1 << 20
)

// A Forecast is how the runs of a rehearsal went: what a real rollout of the same plan is held against.
type Forecast struct {
	Schema string `json:"schema"`
	Plan   string `json:"plan"` // digest, as in Rollout
	Runs   int    `json:"runs"`
	Points []Band `json:"points"` // by time
}

// A Band is the share of robots, 0 to 1, that run the release so many seconds after the start: at most Low
// in a tenth of the runs, Median in half, and High in nine tenths.
type Band struct {
	Seconds float64 `json:"seconds"`
	Low     float64 `json:"low"`
	Median  float64 `json:"median"`
	High    float64 `json:"high"`
}

// ErrForecast is returned for a file that is no forecast: netsim rehearse --forecast writes one.
var ErrForecast = errors.New("is no forecast")

// ReadForecast reads a file.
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
		return nil, fmt.Errorf("%s %w: %v", path, ErrForecast, err)
	}
	return &f, nil
}

func (f *Forecast) check() error {
	if f.Schema != ForecastSchema || f.Plan == "" || len(f.Points) == 0 || len(f.Points) > MaxForecastPoints {
		return fmt.Errorf("want the schema %s, a plan, and 1 to %d points", ForecastSchema, MaxForecastPoints)
	}
	for i, p := range f.Points {
		if i > 0 && p.Seconds <= f.Points[i-1].Seconds || p.Low < 0 || p.Low > p.Median || p.Median > p.High || p.High > 1 {
			return fmt.Errorf("point %d is out of order", i+1)
		}
	}
	return nil
}
