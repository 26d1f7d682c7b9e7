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
	// MeasureFile is where an image has its Measure. It is no key of SettingsFile, so that a robot which
	// does not know it runs the release all the same.
	MeasureFile = ".starling-measure.json"
	// ThresholdsRequirement is what a variant requires if one of its thresholds fails a trial: robots
	// that would keep it without asking put it off.
	ThresholdsRequirement = "newer-starling.thresholds"
	// MaxSources and MaxThresholds bound a Measure, MaxPicks the metrics of one source.
	MaxSources, MaxThresholds, MaxPicks = 16, 16, 32
	// LeastEvery is how often a source is read at most.
	LeastEvery = 100 * time.Millisecond
)

// A Measure says where metrics come from and which values are too much, for a release or for a machine.
// Fields mean what those of a robot's configuration do.
type Measure struct {
	Every      time.Duration `json:"every_ns,omitempty"`
	Sources    []Source      `json:"sources,omitempty"`
	Thresholds []Threshold   `json:"thresholds,omitempty"`
}

// A Source gives values: just one of Exec, HTTP and File is set.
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

// A Threshold is breached when a metric has been above Above, or below Below, for some time; nil is no bound.
type Threshold struct {
	Name   string        `json:"name,omitempty"`
	Metric string        `json:"metric"`
	Above  *float64      `json:"above,omitempty"`
	Below  *float64      `json:"below,omitempty"`
	For    time.Duration `json:"for_ns,omitempty"`
	// Fails has it count as a failed probe, beside the alert.
	Fails bool `json:"fails,omitempty"`
}

// String is what people call t: its name, or "motor_celsius above 80".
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

// Fails reports whether one of the thresholds fails a trial.
func (m *Measure) Fails() bool {
	return slices.ContainsFunc(m.Thresholds, func(t Threshold) bool { return t.Fails })
}

// Encode gives equal bytes for equal measures. Errors are those of ParseMeasure.
func (m *Measure) Encode() ([]byte, error) {
	data, err := json.MarshalIndent(m, "", " ")
	if err != nil {
		return nil, fmt.Errorf("%w: measure: %v", ErrInvalid, err)
	}
	data = append(data, '\n')
	_, err = ParseMeasure(data)
	return data, err
}

// ParseMeasure reads a MeasureFile. Keys of later builds are passed by: one that must be heeded needs a
// requirement. Errors wrap ErrInvalid.
func ParseMeasure(data []byte) (Measure, error) {
	if len(data) > MaxSettingsBytes {
		return Measure{}, fmt.Errorf("%w: measure of more than %d bytes", ErrInvalid, MaxSettingsBytes)
	}
	var m Measure
	err := json.Unmarshal(data, &m)
	m.Check(func(_, format string, args ...any) { err = errors.Join(err, fmt.Errorf(format, args...)) })
	if err != nil {
		return Measure{}, fmt.Errorf("%w: measure: %v", ErrInvalid, err)
	}
	return m, nil
}

// Check tells bad of all that cannot be, with the key that says it: "sources/0/every". Names of metrics, and what
// is picked, are for who reads the sources to judge.
func (m *Measure) Check(bad func(at, format string, args ...any)) {
	every := func(at string, d time.Duration) {
		if d != 0 && d < LeastEvery {
			bad(at, "every %s: want %s or more", d, LeastEvery)
		}
	}
	every("every", m.Every)
	if len(m.Sources) > MaxSources || len(m.Thresholds) > MaxThresholds {
		bad("", "want at most %d sources and %d thresholds", MaxSources, MaxThresholds)
	}
	seen := map[string]bool{}
	for i, s := range m.Sources {
		at := fmt.Sprintf("sources/%d", i)
		kinds := slices.DeleteFunc([]bool{len(s.Exec) > 0, s.HTTP != "", s.File != ""}, func(set bool) bool { return !set })
		switch every(at+"/every", s.Every); {
		case len(kinds) != 1 || !ValidName(s.Name):
			bad(at, "source %d (%q): want a name of a-z 0-9 . - _ and one of exec, http, file", i+1, s.Name)
		case seen[s.Name]:
			bad(at+"/name", "two sources are called %q", s.Name)
		case s.Timeout < 0 || s.MaxAge < 0:
			bad(at, "source %q: no time may be negative", s.Name)
		case s.MaxAge != 0 && s.File == "":
			bad(at+"/max_age", "source %q: max_age is about a file", s.Name)
		case len(s.Pick) > MaxPicks:
			bad(at+"/pick", "source %q: pick %d metrics at most", s.Name, MaxPicks)
		}
		seen[s.Name] = true
	}
	clear(seen)
	for i, t := range m.Thresholds {
		switch at := fmt.Sprintf("thresholds/%d", i); {
		case t.Metric == "" || t.Above == nil && t.Below == nil:
			bad(at, "threshold %d: want a metric, and above or below", i+1)
		case t.Name != "" && !ValidName(t.Name):
			bad(at+"/name", "threshold %q: want a name of a-z 0-9 . - _", t.Name)
		case t.Above != nil && t.Below != nil && *t.Below > *t.Above:
			bad(at+"/below", "threshold %q: every value is one or the other; above and below say what is wrong, so swap them", t)
		case t.For < 0:
			bad(at+"/for", "threshold %q: no time may be negative", t)
		case seen[t.String()]:
			bad(at, "two thresholds are called %q: give one of them a name of its own", t)
		}
		seen[t.String()] = true
	}
}
