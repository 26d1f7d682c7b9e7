package rollout

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

const (
	// MetricsLevel is the feature level from which on a plan may watch metrics.
	MetricsLevel = 4
	// MaxMetricName bounds the name of a metric, and MaxWatched the metrics of a plan.
	MaxMetricName = 64
	MaxWatched    = 8
	// DefaultLimitPermille is by how much a metric may get worse unless a plan says otherwise.
	DefaultLimitPermille = 200
	// maxLimitPermille is a metric that may grow to eleven times its size.
	maxLimitPermille = 10_000

	// metricScale is how many of a Value are 1, and maxValue the largest: differences of
	// differences must fit.
	metricScale = 1_000_000
	maxValue    = 1 << 60
)

// CheckMetricName says why a metric cannot be called so. Names are those of Prometheus, without the colon.
func CheckMetricName(name string) error {
	odd := func(r rune) bool {
		return r != '_' && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9')
	}
	if name == "" || len(name) > MaxMetricName || name[0] <= '9' || strings.ContainsFunc(name, odd) {
		return fmt.Errorf("metric %.80q: want a name of at most %d letters, digits and _, which begins with no digit", name, MaxMetricName)
	}
	return nil
}

// A Watch is a metric that a release must not make worse.
type Watch struct {
	_    struct{} `cbor:",toarray"`
	Name string   `json:"name"`
	// LimitPermille is by how much it may rise or, if negative, fall. A quarter of that holds a
	// rollout too, where robots are enough to show that it is no chance.
	LimitPermille int16 `json:"limit_permille"`
}

// String is as the command line takes it: "path_error_m=+20%".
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
		return w, fmt.Errorf("%s: want %s=+10%% if it may rise by 10 %%, or %[2]s=-10%% if it may fall by as much", text, w.Name)
	}
	w.LimitPermille = int16(permille)
	return w, nil
}

// Watch makes these the plan's metrics, and the plan's format the one that it needs.
func (p *Plan) Watch(metrics []Watch) {
	p.Metrics = metrics
	p.Format = p.needs()
}

// checkMetrics says what of them makes no sense.
func (p *Plan) checkMetrics(bad func(string, ...any)) {
	if len(p.Metrics) > MaxWatched {
		bad("%d metrics are watched, the limit is %d", len(p.Metrics), MaxWatched)
		return
	}
	for i, w := range p.Metrics {
		switch err := CheckMetricName(w.Name); {
		case err != nil:
			bad("%v", err)
		case w.LimitPermille == 0 || w.LimitPermille <= -1000 || w.LimitPermille > maxLimitPermille:
			bad("metric %s may change by %d per mille", w.Name, w.LimitPermille)
		case slices.ContainsFunc(p.Metrics[:i], func(o Watch) bool { return o.Name == w.Name }):
			bad("metric %s is watched twice", w.Name)
		}
	}
	if len(p.Metrics) > 0 && !p.CanaryGate.watches() && !p.WaveGate.watches() && !p.SoakGate.watches() {
		bad("metrics are watched, and no stage has a watch time in which to measure them")
	}
}

// watches reports whether robots stay behind g for any time.
func (g *Gate) watches() bool { return g.SoakSeconds > 0 || g.ExposureSeconds > 0 }

// A Value is a metric in millionths, as voters count with it.
type Value int64

// ValueOf is the nearest Value; beyond ± 1.15e12 that is the last there is.
func ValueOf(number float64) Value {
	return Value(max(-maxValue, min(maxValue, math.Round(number*metricScale))))
}

// Float is v as it was measured.
func (v Value) Float() float64 { return float64(v) / metricScale }

// String has three digits that count, and all before the point. It uses no float: the log holds it.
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
