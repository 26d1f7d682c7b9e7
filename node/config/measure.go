package config

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/metrics/extract"
)

// Measure configures metric sources, in addition to the machine's built-in metrics, and thresholds.
// A release can have the same section. See [metrics](../guides/metrics.md).
type Measure struct {
	// Every is the interval at which the machine samples its own metrics and reads its sources. The
	// default is 10s, or 1s with profile "local".
	Every time.Duration `yaml:"every"`
	// Sources lists at most 16 sources of metrics.
	Sources []Source `yaml:"sources"`
	// Thresholds lists at most 16 thresholds. The robot evaluates them itself, even when it is
	// offline.
	Thresholds []Threshold `yaml:"thresholds"`
}

// A Source provides metrics as Prometheus text, a JSON object or a single number. Exactly one of
// Exec, HTTP and File is set.
type Source struct {
	Name string   `yaml:"name"` // the source's name in messages, and the metric name if the source is a single number
	HTTP string   `yaml:"http"` // a URL to read, such as the endpoint of a Prometheus exporter
	File string   `yaml:"file"` // a file to read; each time it is rewritten, its values are a new sample
	Exec []string `yaml:"exec"` // a command that prints the values, as a list of arguments
	// Pick defines at most 32 metrics by name and expression, such as "replans:
	// sum(replans_total)". Without it, each number becomes a metric under its own name.
	Pick    map[string]string `yaml:"pick"`
	Every   time.Duration     `yaml:"every"`   // the interval between samples; the default is measure.every
	Timeout time.Duration     `yaml:"timeout"` // how long to wait for a response; the default is 5s
	// MaxAge is how long File may stay unchanged before the status shows a warning. The default is
	// 5m, or three intervals if that is longer.
	MaxAge time.Duration `yaml:"max_age"`
}

// A Threshold is a limit for a metric. It is breached when the metric has been continuously too
// high or too low for a given time.
type Threshold struct {
	Name   string        `yaml:"name"`   // the threshold's name in alerts; the default is the metric and the bound
	Metric string        `yaml:"metric"` // the name of the metric to check
	Above  Bound         `yaml:"above"`  // the upper bound, such as 80, 0.5, 15% (which means 15) or 2GiB
	Below  Bound         `yaml:"below"`  // the lower bound, in the same format as Above
	For    time.Duration `yaml:"for"`    // how long a breach or a recovery must last; by default one sample is enough
	// Then is the action on a breach: "alert" (default) or "fail". With "fail", a breach is also
	// treated as a failed probe, so a release on trial is rolled back.
	Then string `yaml:"then"`
}

// A Bound is an optional number.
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
		return fmt.Errorf("%q: expected a number in the metric's unit, such as 80 or 0.5, or a size such as 2GiB", text)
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

// Manifest converts m to the form used in releases.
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

// faults validates the measure section.
func (m *Measure) faults() (all faults) {
	bad := func(at, format string, args ...any) {
		all.bad(strings.TrimSuffix("measure/"+at, "/"), "measure: "+format, args...)
	}
	whole := m.Manifest()
	whole.Check(bad)
	from := map[string]string{} // the source of each metric
	for i, s := range m.Sources {
		at, p := fmt.Sprintf("sources/%d/", i), Probe{Exec: s.Exec, HTTP: s.HTTP}
		if s.HTTP != "" && p.urlProblem() != "" {
			bad(at+"http", "source %q: %s", s.Name, strings.Replace(p.urlProblem(), "8080/healthz", "9100/metrics", 1))
		}
		if len(s.Exec) == 1 && strings.ContainsFunc(filepath.Base(s.Exec[0]), unicode.IsSpace) || len(s.Exec) == 1 && strings.Contains(s.Exec[0], " /") {
			bad(at+"exec", "source %q: %s", s.Name, unsplitCommandProblem(p.Exec))
		}
		for _, metric := range slices.Sorted(maps.Keys(s.Pick)) {
			if err := extract.Check(metric, s.Pick[metric]); err != nil {
				bad(at+"pick/"+metric, "source %q: %v", s.Name, err)
			} else if other, twice := from[metric]; twice {
				bad(at+"pick/"+metric, "sources %q and %q both define the metric %s: rename one of the metrics", other, s.Name, metric)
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
			bad(at+"then", "invalid value %q for \"then\": expected \"alert\" or \"fail\"", t.Then)
		}
	}
	return all
}

// resolve resolves the relative file and command paths of the metric sources against base, the
// directory of the configuration file.
func (m *Measure) resolve(base string) {
	if whole, err := filepath.Abs(base); err == nil { // otherwise the source fails later and names the missing file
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

// Prometheus configures the node's Prometheus endpoint, /metrics. "prometheus: true" is enough to
// enable it.
type Prometheus struct {
	// Enabled turns the endpoint on. The default is true if this section has other keys, and
	// otherwise false.
	Enabled bool `yaml:"enabled"`
	// Listen is HOST:PORT, or :PORT for all interfaces. The endpoint has no authentication. The
	// default is 127.0.0.1:7949.
	Listen string `yaml:"listen"`
}

// UnmarshalYAML decodes the section, and also accepts true or false instead of a mapping. The
// method exists for programs that decode a Config with their own YAML library.
func (p *Prometheus) UnmarshalYAML(read func(any) error) error {
	if read(&p.Enabled) == nil {
		return nil
	}
	type keys Prometheus // without this method
	section := keys{Enabled: true}
	err := read(&section)
	*p = Prometheus(section)
	return err
}

// Address returns the address to listen on.
func (p Prometheus) Address() string { return cmp.Or(p.Listen, "127.0.0.1:7949") }

func (p Prometheus) faults() (all faults) {
	_, port, err := net.SplitHostPort(p.Address())
	if _, notPort := strconv.ParseUint(port, 10, 16); err != nil || notPort != nil {
		all.bad("prometheus/listen", "prometheus.listen %q: expected HOST:PORT, such as 127.0.0.1:7949, or \":7949\" for all interfaces", p.Listen)
	}
	return all
}
