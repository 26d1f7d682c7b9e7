// Package pick makes named values of what a source of metrics says: Prometheus text, a JSON object, or one number.
//
//	p, err := pick.New("nav", map[string]string{"replans": `sum(rate(replans_total{planner="local"}))`})
//	values, err := p.Read(time.Now(), text)
//
// It does no I/O and reads no clock.
package pick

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

// A Picker reads one source again and again. It is not safe for concurrent use.
type Picker struct {
	own   string                 // what one number without a name is called
	picks map[string]*expression // by metric; none takes all

	// For rates: the series of the reading before, by id, and when that was.
	before map[string]float64
	at     time.Time
}

// Check says why a metric cannot be picked so.
func Check(metric, what string) error {
	_, err := New("", map[string]string{metric: what})
	return err
}

// New is a Picker for the source of this name. Without picks it takes every number under its own name.
func New(source string, picks map[string]string) (*Picker, error) {
	p := &Picker{own: MetricName(source), picks: map[string]*expression{}}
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

// MetricName is name with _ for what no metric has in its own.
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

// Read returns the values in what the source said at some time: those that are good, beside an error for the
// others. A rate has no value at first, nor a quotient while its divisor is zero, nor NaN; that is no error.
func (p *Picker) Read(at time.Time, data []byte) (map[string]float64, error) {
	all, err := samples(data, p.own, p.wants)
	if err != nil {
		return nil, err
	}
	r := reading{all, p.before, at.Sub(p.at).Seconds()}
	p.before, p.at = make(map[string]float64, len(all)), at
	for _, s := range all {
		p.before[strings.Clone(s.id)] = s.value // not the whole text with it
	}
	values := map[string]float64{}
	if len(p.picks) == 0 {
		err = r.takeAll(values)
	}
	for _, metric := range slices.Sorted(maps.Keys(p.picks)) {
		var bad error
		values[metric], bad = r.evaluate(p.picks[metric])
		err = errors.Join(err, bad)
	}
	maps.DeleteFunc(values, func(_ string, v float64) bool { return !finite(v) })
	return values, err
}

func (p *Picker) wants(name string) bool {
	for _, e := range p.picks {
		if e.of.name.MatchString(name) || e.per != nil && e.per.name.MatchString(name) {
			return true
		}
	}
	return len(p.picks) == 0
}

// A reading is samples, and what they were some seconds before.
type reading struct {
	all     []sample
	before  map[string]float64
	seconds float64
}

// value is that of s, or its growth in a second; NaN if that is not known yet, or the counter has begun anew.
func (r reading) value(s *sample, rate bool) float64 {
	if !rate && !s.counter {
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
	switch {
	case len(all) == 0:
		return errors.New("it has no number")
	case len(all) > manifest.MaxPicks:
		return fmt.Errorf("it has %d numbers: name those that count under pick, %d at most", len(all), manifest.MaxPicks)
	}
	for _, s := range all {
		name := strings.Clone(MetricName(s.name))
		if _, twice := values[name]; twice {
			clear(values)
			return fmt.Errorf("it has several numbers called %s: name those that count under pick", name)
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
	return x / per, err
}

// term is NaN with an error, and if one of its series has no value.
func (r reading) term(t *term) (float64, error) {
	var ids []string
	sum, least, most := 0.0, math.Inf(1), math.Inf(-1)
	for i := range r.all {
		if s := &r.all[i]; t.matches(s) {
			x := r.value(s, t.rate)
			ids, sum, least, most = append(ids, s.id), sum+x, min(least, x), max(most, x)
		}
	}
	switch {
	case len(ids) == 0:
		return math.NaN(), fmt.Errorf("it has no number %s", t.text)
	case len(ids) > 1 && t.fold == "":
		return math.NaN(), fmt.Errorf("%s means %d series, such as %.80s: name one, or write sum(), avg(), min() or max() around it", t.text, len(ids), ids[0])
	case t.fold == "avg":
		return sum / float64(len(ids)), nil
	case t.fold == "min":
		return least, nil
	case t.fold == "max":
		return most, nil
	}
	return sum, nil
}
