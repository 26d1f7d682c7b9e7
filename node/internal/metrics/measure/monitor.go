package measure

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// minRecovery is the minimum time that a threshold stays breached. It ensures that a health probe
// sees the breach, and that a flapping value does not flood the event history.
const minRecovery = 2 * time.Second

// A metric is stale once missedReadings readings in a row have had no value, but not before
// minStaleAfter.
const (
	missedReadings = 3
	minStaleAfter  = time.Minute
)

// A monitor tracks one threshold. A breach starts when a value arrives and all values have been out
// of range for the duration For. Elapsed time alone never starts a breach. The breach ends when no
// value has been out of range for the same duration. A monitor reads no clock.
type monitor struct {
	manifest.Threshold
	created time.Time
	every   time.Duration // the expected interval between values

	seen         bool
	at           time.Time     // when the latest value arrived
	due          time.Duration // how long after that the metric becomes stale
	nullSince    time.Time     // start of the current run of NaN values, or zero
	value        float64       // the latest value
	lastOutside  float64       // the latest out-of-range value
	outsideSince time.Time     // start of the current run of out-of-range values, or zero
	insideSince  time.Time     // start of the current run of in-range values, or zero
	breached     time.Time     // start of the run that caused the breach; zero if not breached
}

func newMonitors(now time.Time, all []manifest.Threshold, every time.Duration) (out []*monitor) {
	for _, t := range all {
		out = append(out, &monitor{Threshold: t, created: now, every: every})
	}
	return out
}

// firstValueTimeout returns how long to wait for the metric's first value. The timeout allows for a
// rate, which needs two readings to produce a value.
func (g *monitor) firstValueTimeout() time.Duration { return missedReadings * g.every }

// missing explains why the metric has no current value, and since when. It returns "" if it has one.
func (g *monitor) missing(now time.Time) (why string, since time.Time) {
	switch {
	case !g.nullSince.IsZero():
		return g.Metric + " has no value (NaN or null)", g.nullSince
	case !g.seen && now.Sub(g.created) > max(minStaleAfter, g.firstValueTimeout()):
		return "no source provides " + g.Metric, g.created
	case g.seen && now.Sub(g.at) > max(minStaleAfter, g.due):
		return g.Metric + " is stale: no new values are arriving", g.at
	}
	return "", time.Time{}
}

// observe processes a value. It returns a message if a breach starts or ends, and otherwise "".
// NaN neither starts nor ends a breach. The parameter due is as in Collector.addFrom.
func (g *monitor) observe(now time.Time, value float64, due time.Duration) (news string) {
	if math.IsNaN(value) {
		g.nullSince = cmp.Or(g.nullSince, now)
		return ""
	}
	if due == 0 && g.seen { // a program sends the metric at its own pace
		due = missedReadings * now.Sub(g.at)
	}
	g.seen, g.value, g.at, g.due, g.nullSince = true, value, now, due, time.Time{}
	if !(g.Above != nil && value > *g.Above || g.Below != nil && value < *g.Below) {
		if g.outsideSince = (time.Time{}); g.insideSince.IsZero() {
			g.insideSince = now
		}
		return g.checkRecovery(now)
	}
	if g.insideSince, g.lastOutside = (time.Time{}), value; g.outsideSince.IsZero() {
		g.outsideSince = now
	}
	if !g.breached.IsZero() || now.Sub(g.outsideSince) < g.For {
		return ""
	}
	g.breached = g.outsideSince
	return g.describe()
}

// checkRecovery ends a breach if the metric's values have been in range long enough. It returns a
// message if the breach has ended.
func (g *monitor) checkRecovery(now time.Time) (news string) {
	if g.breached.IsZero() || g.insideSince.IsZero() || now.Sub(g.insideSince) < max(g.For, minRecovery) {
		return ""
	}
	g.breached = time.Time{}
	return fmt.Sprintf("%s is resolved: %s is %s", g, g.Metric, formatNumber(g.value))
}

// describe describes a breach, such as "motor_celsius is 91, above 80 for 30s".
func (g *monitor) describe() string {
	is, side, bound := "is", "below", g.Below
	if g.outsideSince.IsZero() {
		is = "was"
	}
	if g.Above != nil && g.lastOutside > *g.Above {
		side, bound = "above", g.Above
	}
	out := fmt.Sprintf("%s %s %s, %s %s", g.Metric, is, formatNumber(g.lastOutside), side, formatNumber(*bound))
	if g.For > 0 {
		out += " for " + g.For.String()
	}
	return out
}

// same reports whether two monitors have the same threshold.
func (g *monitor) same(h *monitor) bool {
	equal := func(a, b *float64) bool { return a == b || a != nil && b != nil && *a == *b }
	return g.Name == h.Name && g.Metric == h.Metric && g.For == h.For && g.Fails == h.Fails && equal(g.Above, h.Above) && equal(g.Below, h.Below)
}

// formatNumber formats x with six significant digits. A number with more than six digits before the
// decimal point is formatted as an integer.
func formatNumber(x float64) string {
	if a := math.Abs(x); a >= 1e5 && a < 1e18 {
		return strconv.FormatFloat(x, 'f', 0, 64)
	}
	return strconv.FormatFloat(x, 'g', 6, 64)
}
