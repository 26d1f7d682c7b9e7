// Package extract reads named values from the output of a metric source: Prometheus text, a JSON
// object, or a single number.
//
//	p, err := extract.New("nav", map[string]string{"replans": `sum(rate(replans_total{planner="local"}))`})
//	values, err := p.Read(time.Now(), text)
//
// It does no I/O and reads no clock.
package extract

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// A Picker extracts values from successive readings of one source. It is not safe for concurrent
// use.
type Picker struct {
	bareName string                 // the metric name for a bare number
	picks    map[string]*expression // by metric name; if empty, all values are extracted

	// The previous reading's values by series ID, and its time. They are used to compute rates.
	before map[string]float64
	at     time.Time

	null []string // see Null
}

// Check returns an error if the metric name or the expression is invalid.
func Check(metric, what string) error {
	_, err := New("", map[string]string{metric: what})
	return err
}

// New returns a Picker for the named metric source. If the map picks is empty, the Picker extracts
// every number under its original name.
func New(source string, picks map[string]string) (*Picker, error) {
	p := &Picker{bareName: MetricName(source), picks: map[string]*expression{}}
	for _, metric := range slices.Sorted(maps.Keys(picks)) {
		err := rollout.CheckMetricName(metric)
		if err != nil {
			return nil, err
		}
		if p.picks[metric], err = parse(picks[metric]); err != nil {
			return nil, fmt.Errorf("%s: %w", metric, err)
		}
	}
	return p, nil
}

// MetricName converts name into a metric name by replacing invalid characters with underscores.
func MetricName(name string) string {
	if name != "" && name[0] >= '0' && name[0] <= '9' {
		name = "_" + name
	}
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
			return r
		}
		return '_'
	}, name)
}

// Read extracts the metric values from data, which is the output of the source at the given time.
// It returns the valid values, which may be infinite, and an error if other values are invalid. It
// omits rates at the first reading, quotients with a zero divisor, and the metrics that Null lists.
func (p *Picker) Read(at time.Time, data []byte) (map[string]float64, error) {
	p.null = nil
	all, err := parseSamples(data, p.bareName, p.wants)
	if err != nil {
		return nil, err
	}
	r := reading{all, p.before, at.Sub(p.at).Seconds()}
	p.before, p.at = make(map[string]float64, len(all)), at
	for _, s := range all {
		p.before[strings.Clone(s.id)] = s.value // clone, so that the key does not retain the whole input
	}
	values := map[string]float64{}
	if len(p.picks) == 0 {
		err = r.takeAll(values)
		for _, s := range all {
			if math.IsNaN(s.value) {
				p.null = append(p.null, strings.Clone(MetricName(s.name)))
			}
		}
	}
	for _, metric := range slices.Sorted(maps.Keys(p.picks)) {
		var bad error
		values[metric], bad = r.evaluate(p.picks[metric])
		err = errors.Join(err, bad)
		if e := p.picks[metric]; r.isNull(&e.of) || e.per != nil && r.isNull(e.per) {
			p.null = append(p.null, metric)
		}
	}
	maps.DeleteFunc(values, func(_ string, v float64) bool { return math.IsNaN(v) })
	return values, err
}

// Null returns the metrics for which the last reading had NaN or null in place of a value.
func (p *Picker) Null() []string { return p.null }

func (p *Picker) wants(name string) bool {
	for _, e := range p.picks {
		if e.of.name.MatchString(name) || e.per != nil && e.per.name.MatchString(name) {
			return true
		}
	}
	return len(p.picks) == 0
}

// A reading holds the current samples, their previous values and the seconds between the two.
type reading struct {
	all     []sample
	before  map[string]float64
	seconds float64
}

// value returns the value of s, or its increase per second for rates and counters. The rate is NaN
// at the first reading and after a counter reset.
func (r reading) value(s *sample, rate bool) float64 {
	if !rate && !s.counter || !finite(s.value) {
		return s.value
	}
	was, known := r.before[s.id]
	if !known || s.value < was || r.seconds <= 0 {
		return math.NaN()
	}
	return (s.value - was) / r.seconds
}

func (r reading) takeAll(values map[string]float64) error {
	all := r.all
	numbers := len(slices.DeleteFunc(slices.Clone(all), func(s sample) bool { return math.IsNaN(s.value) }))
	switch {
	case len(all) == 0:
		return errors.New("the output contains no numbers")
	case numbers > manifest.MaxPicks:
		return fmt.Errorf(`the output contains %d numbers: select at most %d with the key "pick"`, numbers, manifest.MaxPicks)
	}
	for _, s := range all {
		name := strings.Clone(MetricName(s.name))
		if _, twice := values[name]; twice {
			clear(values)
			return fmt.Errorf(`the output contains several values named %s: select the values with the key "pick"`, name)
		}
		values[name] = r.value(&s, false)
	}
	return nil
}

func (r reading) evaluate(e *expression) (float64, error) {
	x, err := r.term(&e.of)
	if err != nil || e.per == nil {
		return x / e.by, err
	}
	per, err := r.term(e.per)
	if per == 0 {
		return math.NaN(), err
	}
	return x / per, err
}

// isNull reports whether t selects series, and all of them are NaN or null.
func (r reading) isNull(t *term) (null bool) {
	for i := range r.all {
		if s := &r.all[i]; t.matches(s) {
			if null = math.IsNaN(s.value); !null {
				break
			}
		}
	}
	return null
}

// term evaluates t over the selected series that have a value. The result is NaN on error, or if
// none has a value. A sum is also NaN for the one reading in which a counter appears or is reset,
// because it would be too low.
func (r reading) term(t *term) (float64, error) {
	var ids []string
	sum, least, most, n, partial := 0.0, math.Inf(1), math.Inf(-1), 0.0, false
	for i := range r.all {
		s := &r.all[i]
		if !t.matches(s) {
			continue
		}
		ids = append(ids, s.id)
		if x := r.value(s, t.rate); !math.IsNaN(x) {
			sum, least, most, n = sum+x, min(least, x), max(most, x), n+1
		} else if !math.IsNaN(s.value) && !math.IsNaN(r.before[s.id]) {
			partial = true
		}
	}
	switch {
	case len(ids) == 0:
		return math.NaN(), fmt.Errorf("the output has no value for %s", t.text)
	case len(ids) > 1 && t.aggregation == "":
		return math.NaN(), fmt.Errorf("%s matches %d series, such as %.80s: select one series, or aggregate with sum(), avg(), min() or max()", t.text, len(ids), ids[0])
	case n == 0, partial && t.aggregation == "sum":
		return math.NaN(), nil
	case t.aggregation == "avg":
		return sum / n, nil
	case t.aggregation == "min":
		return least, nil
	case t.aggregation == "max":
		return most, nil
	}
	return sum, nil
}
