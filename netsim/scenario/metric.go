package scenario

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
)

// maxMetrics limits how many metrics a scenario may define, and maxWatched limits how many metrics
// a rollout plan may compare.
const maxMetrics, maxWatched = 32, 8

// A Metric is a value that every robot measures while its first component is running.
type Metric struct {
	Name string `yaml:"name"`
	// Usual is the mean value. Spread is the standard deviation of the constant offset of each
	// robot, and Noise is that of each measurement.
	Usual  float64 `yaml:"usual" default:"1" min:"0.000001" max:"1000000000"`
	Spread Share   `yaml:"spread" default:"10%"`
	Noise  Share   `yaml:"noise" default:"10%"`
	// Every is the interval between measurements.
	Every time.Duration `yaml:"every" default:"10s" min:"2s"`
}

// A Change is the effect of a release on a metric.
type Change struct {
	Metric string `yaml:"metric"`
	// Times multiplies the value. Gone makes robots stop measuring the metric. Diverges makes
	// the value infinite.
	Times    float64 `yaml:"times" default:"1" min:"0" max:"1000"`
	Gone     bool    `yaml:"gone"`
	Diverges bool    `yaml:"diverges"`
	// Model, if set, restricts the change to robots of that model.
	Model string `yaml:"model"`
}

var (
	metricName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]{0,63}$`)
)

func (c *checker) metrics() {
	if len(c.s.Metrics) > maxMetrics {
		c.fail("metrics", "too many metrics (%d): the limit is %d", len(c.s.Metrics), maxMetrics)
		return
	}
	for i, m := range c.s.Metrics {
		if !metricName.MatchString(m.Name) || slices.ContainsFunc(c.s.Metrics[:i], func(o Metric) bool { return o.Name == m.Name }) {
			c.fail(fmt.Sprintf("metrics[%d].name", i), "invalid metric name %q: expected a unique name of letters, digits and _", m.Name)
		}
	}
	for i, r := range c.s.Releases {
		for k, change := range r.Changes {
			path := fmt.Sprintf("releases[%d].changes[%d]", i, k)
			c.measured(path+".metric", change.Metric)
			if r.Component != c.s.Releases[0].Component {
				c.fail(path, "only the first component, %s, reports metrics", c.s.Releases[0].Component)
			}
			if change.Model != "" && !c.hasModel(change.Model) {
				c.fail(path+".model", "no robot has model %q", change.Model)
			}
		}
	}
}

// planMetrics checks the metrics that a plan compares.
func (c *checker) planMetrics(path string, all []string) {
	if len(all) > maxWatched {
		c.fail(path, "too many metrics (%d): the limit is %d", len(all), maxWatched)
	}
	for i, text := range all {
		name, limit, limited := strings.Cut(text, "=")
		c.measured(fmt.Sprintf("%s[%d]", path, i), name)
		percent, err := human.Percentage(limit)
		rises := strings.HasPrefix(human.Trim(limit), "+") && percent >= 0.1 && percent < 1000
		falls := percent >= -99.9 && percent <= -0.1
		if limited && (err != nil || !rises && !falls) {
			c.fail(fmt.Sprintf("%s[%d]", path, i), "expected %s=+10%% to allow an increase of 10%%, or %[1]s=-10%% to allow a decrease of 10%%", name)
		}
	}
}

func (c *checker) measured(path, name string) {
	if !slices.ContainsFunc(c.s.Metrics, func(m Metric) bool { return m.Name == name }) {
		c.fail(path, "no robot measures %q: list it under \"metrics\"", name)
	}
}
