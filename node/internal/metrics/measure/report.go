package measure

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/metrics/series"
)

const (
	// Protocol is the protocol for requesting a member's Report.
	Protocol = "/starling/metrics/1"
	format   = 1
	// MaxRequestBytes and MaxReportBytes limit the encoded request and response.
	MaxRequestBytes = 16
	MaxReportBytes  = 96 << 10

	// Hours is the number of hourly buckets in a Day.
	Hours = 24
	// maxFacts, maxFactBytes, maxTroubles and maxProblemText limit a Report. The sender truncates
	// to them, and the receiver enforces them.
	maxFacts       = 16
	maxFactBytes   = 160
	maxTroubles    = 64
	maxProblemText = 320
)

// Detail is the requested level of detail. Each level includes the previous ones.
type Detail uint

// Levels of detail.
const (
	Facts Detail = iota
	Now
	LastDay
)

type request struct {
	Format uint   `cbor:"0,keyasint"`
	Detail Detail `cbor:"1,keyasint"`
}

// EncodeRequest returns the encoded request for a Report.
func EncodeRequest(d Detail) []byte { return canonical.Encode(request{format, d}) }

// ParseRequest decodes a request. It returns the errors of canonical.DecodeFormat.
func ParseRequest(data []byte) (Detail, error) {
	var q request
	err := canonical.DecodeFormat(data, MaxRequestBytes, "metrics", format, &q)
	return q.Detail, err
}

// A Report holds a machine's facts, metrics and problems. It uses ages in seconds instead of
// timestamps, because robots' clocks differ.
type Report struct {
	Format   uint              `cbor:"0,keyasint"`
	Facts    map[string]string `cbor:"1,keyasint,omitempty"`
	Values   []Value           `cbor:"2,keyasint,omitempty"` // sorted by name
	Breaches []Problem         `cbor:"3,keyasint,omitempty"` // breached thresholds
	Faults   []Problem         `cbor:"4,keyasint,omitempty"` // failing sources
}

// A Value is the latest value of one metric.
type Value struct {
	_     struct{} `cbor:",toarray"`
	Name  string
	Value float64
	Age   uint32
	Day   *Day // nil unless requested and the last day has values
}

// A Day summarizes the last 24 hours of a metric.
type Day struct {
	_                struct{} `cbor:",toarray"`
	Count            uint32
	Min, Median, Max float32
	Hours            [Hours]*float32 // hourly medians, oldest first; nil for hours without values
}

// A Problem is a breached threshold or a failing source.
type Problem struct {
	_    struct{} `cbor:",toarray"`
	Name string
	Text string
	Age  uint32
}

// Encode returns the wire form of r.
func (r *Report) Encode() []byte { return canonical.Encode(r) }

// ParseReport decodes another member's report. It makes the text safe for terminals and rejects
// numbers that are not finite.
func ParseReport(data []byte) (*Report, error) {
	var r Report
	if err := canonical.DecodeFormat(data, MaxReportBytes, "metrics", format, &r); err != nil {
		return nil, err
	}
	if len(r.Facts) > maxFacts || len(r.Values) > series.MaxSeries || max(len(r.Breaches), len(r.Faults)) > maxTroubles {
		return nil, fmt.Errorf("metrics: %w", canonical.ErrTooLarge)
	}
	var errs []error
	for name, fact := range r.Facts {
		errs = append(errs, rollout.CheckMetricName(name))
		r.Facts[name] = human.OneLine(fact, maxFactBytes)
	}
	for _, v := range r.Values {
		errs = append(errs, v.check())
	}
	for _, list := range [][]Problem{r.Breaches, r.Faults} {
		for i, t := range list {
			list[i].Name, list[i].Text = human.OneLine(t.Name, maxFactBytes), human.OneLine(t.Text, maxProblemText)
		}
	}
	if err := cmp.Or(errs...); err != nil {
		return nil, fmt.Errorf("metrics: %w: %w", canonical.ErrMalformed, err)
	}
	return &r, nil
}

func (v Value) check() error {
	all := []*float32{new(float32(v.Value))}
	if d := v.Day; d != nil {
		all = append(append(all, &d.Min, &d.Median, &d.Max), d.Hours[:]...)
	}
	for _, x := range all {
		if x != nil && (math.IsNaN(float64(*x)) || math.IsInf(float64(*x), 0)) {
			return errors.New("a value is NaN or infinite")
		}
	}
	return rollout.CheckMetricName(v.Name)
}

// age returns the number of seconds that have passed since the time given as "then". It returns 0
// if that time is in the future.
func age(now, then time.Time) uint32 {
	return uint32(min(max(0, now.Sub(then)/time.Second), math.MaxUint32))
}

// dayOf summarizes a metric over the 24 hours before now. It returns nil if the metric has no
// values in that period.
func dayOf(s *series.Store, name string, now time.Time) *Day {
	points := s.Between(name, now.Add(-Hours*time.Hour), now)
	if len(points) == 0 {
		return nil
	}
	all := series.Merge(points)
	d := &Day{Count: all.Count, Min: all.Min, Median: all.Median, Max: all.Max}
	var hours [Hours][]series.Point
	for _, p := range points {
		i := max(0, Hours-1-(now.Unix()-p.At)/3600)
		hours[i] = append(hours[i], p)
	}
	for i, points := range hours {
		if median, ok := series.Median(points); ok {
			d.Hours[i] = new(float32(median))
		}
	}
	return d
}
