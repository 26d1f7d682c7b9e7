package rollout

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

const (
	// MaxMetricName bounds the name of a metric, and MaxWatched the metrics of a plan.
	MaxMetricName = 64
	MaxWatched    = 8
	// DefaultLimitPermille is how much a metric may worsen unless the plan sets a limit.
	DefaultLimitPermille = 200
	// maxLimitPermille is the highest limit. It lets a metric grow to eleven times its value.
	maxLimitPermille = 10_000

	// metricScale is the Value that represents 1. maxValue is the largest Value, chosen so that
	// differences of differences do not overflow.
	metricScale = 1_000_000
	maxValue    = 1 << 60
)

// CheckMetricName validates a metric name. The rules are those of Prometheus, without the colon.
func CheckMetricName(name string) error {
	odd := func(r rune) bool {
		return r != '_' && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9')
	}
	if name == "" || len(name) > MaxMetricName || name[0] <= '9' || strings.ContainsFunc(name, odd) {
		return fmt.Errorf("invalid metric name %.80q: expected at most %d letters, digits and underscores, not starting with a digit", name, MaxMetricName)
	}
	return nil
}

// A Watch is a metric that a release must not make worse.
type Watch struct {
	_    struct{} `cbor:",toarray"`
	Name string   `json:"name"`
	// LimitPermille is how much the metric may rise or, if negative, fall. A quarter of this also
	// holds a rollout if the change is statistically significant.
	LimitPermille int16 `json:"limit_permille"`
}

// String returns w in command-line syntax: "path_error_m=+20%".
func (w Watch) String() string {
	if w.LimitPermille < 0 {
		return fmt.Sprintf("%s=-%s%%", w.Name, Value(-int64(w.LimitPermille)*metricScale/10))
	}
	return fmt.Sprintf("%s=+%s%%", w.Name, Value(int64(w.LimitPermille)*metricScale/10))
}

// ParseWatch reads "NAME", "NAME=+10%" for a metric that must not rise, or "NAME=-10%" for one that
// must not fall.
func ParseWatch(text string) (Watch, error) {
	name, limit, limited := strings.Cut(text, "=")
	w := Watch{Name: strings.TrimSpace(name), LimitPermille: DefaultLimitPermille}
	if err := CheckMetricName(w.Name); err != nil || !limited {
		return w, err
	}
	percent, err := human.Percentage(limit)
	signed := percent < 0 || strings.HasPrefix(human.Trim(limit), "+")
	permille := math.Round(10 * percent)
	if err != nil || !signed || !(permille > -1000 && permille <= maxLimitPermille) || permille == 0 {
		return w, fmt.Errorf("invalid metric limit %q: expected %s=+10%% (may rise by 10%%) or %[2]s=-10%% (may fall by 10%%)", text, w.Name)
	}
	w.LimitPermille = int16(permille)
	return w, nil
}

// Watch sets the plan's Metrics and updates its Format to match.
func (p *Plan) Watch(metrics []Watch) {
	p.Metrics = metrics
	p.Format = p.minFormat()
}

// checkMetrics reports each problem in p.Metrics by calling the function bad.
func (p *Plan) checkMetrics(bad func(string, ...any)) {
	if len(p.Metrics) > MaxWatched {
		bad("%d metrics are listed, but the limit is %d", len(p.Metrics), MaxWatched)
		return
	}
	for i, w := range p.Metrics {
		switch err := CheckMetricName(w.Name); {
		case err != nil:
			bad("%v", err)
		case w.LimitPermille == 0 || w.LimitPermille <= -1000 || w.LimitPermille > maxLimitPermille:
			bad("metric %s has an invalid limit of %d (in units of 0.1%%)", w.Name, w.LimitPermille)
		case slices.ContainsFunc(p.Metrics[:i], func(o Watch) bool { return o.Name == w.Name }):
			bad("metric %s is listed twice", w.Name)
		}
	}
	if len(p.Metrics) > 0 && !p.CanaryGate.hasSoakTime() && !p.WaveGate.hasSoakTime() && !p.SoakGate.hasSoakTime() {
		bad("comparing metrics requires a soak time in at least one stage")
	}
}

// hasSoakTime reports whether g requires any soak time or exposure.
func (g *Gate) hasSoakTime() bool { return g.SoakSeconds > 0 || g.ExposureSeconds > 0 }

// A Value is a metric value in millionths. Voters compute with integers only.
type Value int64

// ValueOf returns the nearest Value. It saturates at about ±1.15e12.
func ValueOf(number float64) Value {
	return Value(max(-maxValue, min(maxValue, math.Round(number*metricScale))))
}

// Float returns v in the metric's own unit.
func (v Value) Float() float64 { return float64(v) / metricScale }

// String formats v with three significant digits, keeping all integer digits. It avoids floats
// because the result is stored in the replicated state.
func (v Value) String() string {
	if v < 0 {
		return "-" + (-v).String()
	}
	step := Value(1)
	for step < metricScale && v/step >= 1000 {
		step *= 10
	}
	v = (v + step/2) / step * step
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%06d", v/metricScale, v%metricScale), "0"), ".")
}
