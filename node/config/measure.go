package config

import (
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/pick"
)

// Measure says where metrics come from, beside the machine's own, and which values are too much. A release
// may say the same. See [metrics](metrics.md).
type Measure struct {
	// Every is how often the machine measures itself and reads its sources; zero is 10 s, and 1 s with
	// profile "local".
	Every time.Duration `yaml:"every"`
	// Sources give values, 16 of them at most.
	Sources []Source `yaml:"sources"`
	// Thresholds judge values on the robot, without any connection; 16 at most.
	Thresholds []Threshold `yaml:"thresholds"`
}

// A Source of metrics says Prometheus text, a JSON object or one number. Just one of Exec, HTTP and File is set.
type Source struct {
	Name string   `yaml:"name"` // what messages call it, and the metric if it says one number
	HTTP string   `yaml:"http"` // a URL, such as that of an exporter
	File string   `yaml:"file"` // a file, which counts each time that it has been written anew
	Exec []string `yaml:"exec"` // a command, a list of words, which prints the values
	// Pick names metrics and says what each is: "replans: sum(replans_total)". Without it each number is a
	// metric of its own name, 32 at most.
	Pick    map[string]string `yaml:"pick"`
	Every   time.Duration     `yaml:"every"`   // time from one reading to the next; zero is that of measure
	Timeout time.Duration     `yaml:"timeout"` // how long an answer may take; zero is 5 s
	// MaxAge is how long File may stay as it is before status warns; zero is 5 m, or three readings if they take longer.
	MaxAge time.Duration `yaml:"max_age"`
}

// A Threshold is breached when all values of a metric have been too high, or too low, for some time.
type Threshold struct {
	Name   string        `yaml:"name"`   // what alerts call it; empty is its metric and bound
	Metric string        `yaml:"metric"` // the name of what is judged
	Above  Bound         `yaml:"above"`  // higher values are too high: 80, 0.5, 15% (which is 15) or 2GiB
	Below  Bound         `yaml:"below"`  // lower values are too low
	For    time.Duration `yaml:"for"`    // how long they must be so, and then good again; zero has one value breach it
	// Then is "alert" (the default), or "fail": it counts as a failed probe too, and a release on trial goes back.
	Then string `yaml:"then"`
}

// A Bound is a number, or none.
type Bound struct {
	Value float64
	Set   bool
}

// UnmarshalText reads "80", "-0.5", "2,5", "15%" or "2GiB".
func (b *Bound) UnmarshalText(text []byte) error {
	s := human.Trim(string(text))
	if strings.HasSuffix(s, "B") {
		bytes, err := human.Bytes(s)
		*b = Bound{float64(bytes), true}
		return err
	}
	n, err := human.Number(strings.TrimSuffix(s, "%"))
	if err != nil && strings.Contains(s, ",") {
		return err
	}
	if err != nil || math.Abs(n) > math.MaxFloat32 {
		return fmt.Errorf("%q: want a number in the metric's own unit, such as 80 or 0.5, or a size such as 2GiB", text)
	}
	*b = Bound{n, true}
	return nil
}

// String formats b as UnmarshalText reads it. It is empty if b is not set.
func (b Bound) String() string {
	if !b.Set {
		return ""
	}
	return formatNumber(b.Value)
}

func boundOf(value *float64) Bound {
	if value == nil {
		return Bound{}
	}
	return Bound{*value, true}
}

func (b Bound) pointer() *float64 {
	if !b.Set {
		return nil
	}
	return &b.Value
}

// Manifest is m in the form in which releases say it.
func (m *Measure) Manifest() manifest.Measure {
	out := manifest.Measure{Every: m.Every}
	for _, s := range m.Sources {
		out.Sources = append(out.Sources, manifest.Source{
			Name: s.Name, Exec: s.Exec, HTTP: s.HTTP, File: s.File, Pick: s.Pick, Every: s.Every, Timeout: s.Timeout, MaxAge: s.MaxAge,
		})
	}
	for _, t := range m.Thresholds {
		out.Thresholds = append(out.Thresholds, manifest.Threshold{
			Name: t.Name, Metric: t.Metric, Above: t.Above.pointer(), Below: t.Below.pointer(), For: t.For, Fails: human.Word(t.Then) == "fail",
		})
	}
	return out
}

// faults are those of the key measure.
func (m *Measure) faults() (all faults) {
	bad := func(at, format string, args ...any) {
		all.bad(strings.TrimSuffix("measure/"+at, "/"), "measure: "+format, args...)
	}
	whole := m.Manifest()
	whole.Check(bad)
	from := map[string]string{} // the source of each metric
	for i, s := range m.Sources {
		at, p := fmt.Sprintf("sources/%d/", i), Probe{Exec: s.Exec, HTTP: s.HTTP}
		if s.HTTP != "" && p.noURL() != "" {
			bad(at+"http", "source %q: %s", s.Name, strings.Replace(p.noURL(), "8080/healthz", "9100/metrics", 1))
		}
		if len(s.Exec) == 1 && strings.ContainsFunc(filepath.Base(s.Exec[0]), unicode.IsSpace) || len(s.Exec) == 1 && strings.Contains(s.Exec[0], " /") {
			bad(at+"exec", "source %q: %s", s.Name, p.oneWord())
		}
		for _, metric := range slices.Sorted(maps.Keys(s.Pick)) {
			if err := pick.Check(metric, s.Pick[metric]); err != nil {
				bad(at+"pick/"+metric, "source %q: %v", s.Name, err)
			} else if other, twice := from[metric]; twice {
				bad(at+"pick/"+metric, "sources %q and %q both give %s: call one of the metrics otherwise", other, s.Name, metric)
			}
			from[metric] = s.Name
		}
	}
	for i, t := range m.Thresholds {
		at := fmt.Sprintf("thresholds/%d/", i)
		if err := rollout.CheckMetricName(t.Metric); err != nil && t.Metric != "" {
			bad(at+"metric", "%v", err)
		}
		if !slices.Contains([]string{"", "alert", "fail"}, human.Word(t.Then)) {
			bad(at+"then", "then %q: want alert or fail", t.Then)
		}
	}
	return all
}

// resolve makes the files and commands of a robot's sources relative to its configuration's folder.
func (m *Measure) resolve(base string) {
	if whole, err := filepath.Abs(base); err == nil { // else the source fails, and says which file it misses
		base = whole
	}
	for i := range m.Sources {
		s := &m.Sources[i]
		if s.File != "" && !filepath.IsAbs(s.File) {
			s.File = filepath.Join(base, s.File)
		}
		if len(s.Exec) > 0 && strings.Contains(s.Exec[0], "/") && !filepath.IsAbs(s.Exec[0]) {
			s.Exec[0] = filepath.Join(base, s.Exec[0])
		}
	}
}
