package manifest

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
)

const (
	// MeasureFile is the file in an image that holds its Measure. It is separate from SettingsFile,
	// so that a robot that does not support it still runs the release.
	MeasureFile = ".starling-measure.json"
	// ThresholdsRequirement is required by a variant with a threshold that can fail a trial. Older
	// robots, which would commit the release without checking the threshold, defer it.
	ThresholdsRequirement = "newer-starling.thresholds"
	// MaxSources and MaxThresholds bound a Measure. MaxPicks bounds the metrics of one source.
	MaxSources, MaxThresholds, MaxPicks = 16, 16, 32
	// LeastEvery is the shortest interval at which a source is read.
	LeastEvery = 100 * time.Millisecond
)

// A Measure holds the metric sources and thresholds of a release or a machine. Its fields have the
// same meaning as in a robot's configuration.
type Measure struct {
	Every      time.Duration `json:"every_ns,omitempty"`
	Sources    []Source      `json:"sources,omitempty"`
	Thresholds []Threshold   `json:"thresholds,omitempty"`
}

// A Source provides metric values. Exactly one of Exec, HTTP and File is set.
type Source struct {
	Name    string            `json:"name"`
	Exec    []string          `json:"exec,omitempty"`
	HTTP    string            `json:"http,omitempty"`
	File    string            `json:"file,omitempty"`
	Pick    map[string]string `json:"pick,omitempty"`
	Every   time.Duration     `json:"every_ns,omitempty"`
	Timeout time.Duration     `json:"timeout_ns,omitempty"`
	MaxAge  time.Duration     `json:"max_age_ns,omitempty"`
}

// A Threshold is breached when a metric has been above Above or below Below for the duration For. A
// nil bound does not apply.
type Threshold struct {
	Name   string        `json:"name,omitempty"`
	Metric string        `json:"metric"`
	Above  *float64      `json:"above,omitempty"`
	Below  *float64      `json:"below,omitempty"`
	For    time.Duration `json:"for_ns,omitempty"`
	// Fails makes a breach count as a failed probe, in addition to raising the alert.
	Fails bool `json:"fails,omitempty"`
}

// String returns the threshold's name, or a description such as "motor_celsius above 80".
func (t Threshold) String() string {
	if t.Name != "" {
		return t.Name
	}
	out, or := t.Metric, ""
	if t.Below != nil {
		out, or = out+" below "+strconv.FormatFloat(*t.Below, 'f', -1, 64), " or"
	}
	if t.Above != nil {
		out += or + " above " + strconv.FormatFloat(*t.Above, 'f', -1, 64)
	}
	return out
}

// Fails reports whether any threshold in m can fail the trial of a newly started release when the
// threshold is breached.
func (m *Measure) Fails() bool {
	return slices.ContainsFunc(m.Thresholds, func(t Threshold) bool { return t.Fails })
}

// Encode returns the deterministic encoding of m. Errors are those of ParseMeasure.
func (m *Measure) Encode() ([]byte, error) {
	data, err := json.MarshalIndent(m, "", " ")
	if err != nil {
		return nil, fmt.Errorf("%w: \"measure\" section: %v", ErrInvalid, err)
	}
	data = append(data, '\n')
	_, err = ParseMeasure(data)
	return data, err
}

// ParseMeasure parses a MeasureFile. It ignores unknown keys, which later versions of Starling may
// write. If robots must obey a new key, releases that use the key must therefore also declare a new
// required feature. Errors wrap ErrInvalid.
func ParseMeasure(data []byte) (Measure, error) {
	if len(data) > MaxSettingsBytes {
		return Measure{}, fmt.Errorf("%w: the \"measure\" section exceeds %d bytes", ErrInvalid, MaxSettingsBytes)
	}
	var m Measure
	err := json.Unmarshal(data, &m)
	m.Check(func(_, format string, args ...any) { err = errors.Join(err, fmt.Errorf(format, args...)) })
	if err != nil {
		return Measure{}, fmt.Errorf("%w: \"measure\" section: %v", ErrInvalid, err)
	}
	return m, nil
}

// Check calls the given function for each invalid value, with the path of the value's key, such as
// "sources/0/every". It does not check metric names and the expressions that pick values from a
// source. The code that reads the sources validates those.
func (m *Measure) Check(bad func(at, format string, args ...any)) {
	every := func(at string, d time.Duration) {
		if d != 0 && d < LeastEvery {
			bad(at, "the interval %s in \"every\" is too short: expected %s or more", d, LeastEvery)
		}
	}
	every("every", m.Every)
	if len(m.Sources) > MaxSources || len(m.Thresholds) > MaxThresholds {
		bad("", "expected at most %d sources and %d thresholds", MaxSources, MaxThresholds)
	}
	seen := map[string]bool{}
	for i, s := range m.Sources {
		at := fmt.Sprintf("sources/%d", i)
		kinds := slices.DeleteFunc([]bool{len(s.Exec) > 0, s.HTTP != "", s.File != ""}, func(set bool) bool { return !set })
		switch every(at+"/every", s.Every); {
		case len(kinds) != 1 || !ValidName(s.Name):
			bad(at, "source %d (%q): expected a name (a-z 0-9 . - _) and exactly one of the keys \"exec\", \"http\" and \"file\"", i+1, s.Name)
		case seen[s.Name]:
			bad(at+"/name", "two sources are called %q", s.Name)
		case s.Timeout < 0 || s.MaxAge < 0:
			bad(at, "source %q: durations cannot be negative", s.Name)
		case s.MaxAge != 0 && s.File == "":
			bad(at+"/max_age", "source %q: max_age applies only to a file source", s.Name)
		case len(s.Pick) > MaxPicks:
			bad(at+"/pick", "source %q: \"pick\" can list at most %d metrics", s.Name, MaxPicks)
		}
		seen[s.Name] = true
	}
	clear(seen)
	for i, t := range m.Thresholds {
		switch at := fmt.Sprintf("thresholds/%d", i); {
		case t.Metric == "" || t.Above == nil && t.Below == nil:
			bad(at, "threshold %d: expected the key \"metric\", and \"above\" or \"below\"", i+1)
		case t.Name != "" && !ValidName(t.Name):
			bad(at+"/name", "threshold %q: the name may contain only a-z 0-9 . - _", t.Name)
		case t.Above != nil && t.Below != nil && *t.Below > *t.Above:
			bad(at+"/below", "threshold %q: every value would violate it; \"above\" and \"below\" define the unhealthy ranges, so swap their values", t)
		case t.For < 0:
			bad(at+"/for", "threshold %q: durations cannot be negative", t)
		case seen[t.String()]:
			bad(at, "two thresholds are called %q: give each a unique name", t)
		}
		seen[t.String()] = true
	}
}
