package scenario

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
)

// maxMetrics bounds the metrics of a scenario, and maxWatched those of a plan.
const maxMetrics, maxWatched = 32, 8

// A Metric is what every robot measures while its first component runs.
type Metric struct {
	Name string `yaml:"name"`
	// Usual is its value. Robots differ from that for good by Spread, and each measurement by Noise:
	// both are standard deviations.
	Usual  float64 `yaml:"usual" default:"1" min:"0.000001" max:"1000000000"`
	Spread Share   `yaml:"spread" default:"10%"`
	Noise  Share   `yaml:"noise" default:"10%"`
	// Every is the time between two measurements.
	Every time.Duration `yaml:"every" default:"10s" min:"2s"`
}

// A Change is what a release does to a metric.
type Change struct {
	Metric string `yaml:"metric"`
	// Times is the factor; with Gone robots measure it no more.
	Times float64 `yaml:"times" default:"1" min:"0" max:"1000"`
	Gone  bool    `yaml:"gone"`
	// Model, unless it is empty, is the only one on which it does.
	Model string `yaml:"model"`
}

var (
	metricName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]{0,63}$`)
)

func (c *checker) metrics() {
	if len(c.s.Metrics) > maxMetrics {
		c.fail("metrics", "%d metrics: at most %d", len(c.s.Metrics), maxMetrics)
		return
	}
	for i, m := range c.s.Metrics {
		if !metricName.MatchString(m.Name) || slices.ContainsFunc(c.s.Metrics[:i], func(o Metric) bool { return o.Name == m.Name }) {
			c.fail(fmt.Sprintf("metrics[%d].name", i), "%q: want a name of letters, digits and _, each once", m.Name)
		}
	}
	for i, r := range c.s.Releases {
		for k, change := range r.Changes {
			path := fmt.Sprintf("releases[%d].changes[%d]", i, k)
			c.measured(path+".metric", change.Metric)
			if r.Component != c.s.Releases[0].Component {
				c.fail(path, "metrics come from the first component, %s", c.s.Releases[0].Component)
			}
			if change.Model != "" && !slices.ContainsFunc(c.s.Fleet, func(g Group) bool { return g.Model == change.Model }) {
				c.fail(path+".model", "no robot is of model %q", change.Model)
			}
		}
	}
}

// watched checks the metrics of a plan.
func (c *checker) watched(path string, all []string) {
	if len(all) > maxWatched {
		c.fail(path, "%d metrics: at most %d", len(all), maxWatched)
	}
	for i, text := range all {
		name, limit, limited := strings.Cut(text, "=")
		c.measured(fmt.Sprintf("%s[%d]", path, i), name)
		percent, err := human.Percentage(limit)
		rises := strings.HasPrefix(human.Trim(limit), "+") && percent >= 0.1 && percent < 1000
		falls := percent >= -99.9 && percent <= -0.1
		if limited && (err != nil || !rises && !falls) {
			c.fail(fmt.Sprintf("%s[%d]", path, i), "want %s=+10%% if it may rise by 10 %%, or %[1]s=-10%% if it may fall by as much", name)
		}
	}
}

func (c *checker) measured(path, name string) {
	if !slices.ContainsFunc(c.s.Metrics, func(m Metric) bool { return m.Name == name }) {
		c.fail(path, "no robot measures %q: list it under metrics", name)
	}
}
