package measure

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// minRecovery is the minimum time that a threshold stays breached. It ensures that a health probe
// sees the breach, and that a flapping value does not flood the event history.
const minRecovery = 2 * time.Second

// A monitor tracks one threshold. A breach starts when a value arrives and all values have been out
// of range for the duration For. Elapsed time alone never starts a breach. The breach ends when no
// value has been out of range for the same duration. A monitor reads no clock.
type monitor struct {
	manifest.Threshold
	created time.Time
	every   time.Duration // the expected interval between values

	seen         bool
	value        float64   // the latest value
	lastOutside  float64   // the latest out-of-range value
	outsideSince time.Time // start of the current run of out-of-range values, or zero
	insideSince  time.Time // start of the current run of in-range values, or zero
	breached     time.Time // start of the run that caused the breach; zero if not breached
}

func newMonitors(now time.Time, all []manifest.Threshold, every time.Duration) (out []*monitor) {
	for _, t := range all {
		out = append(out, &monitor{Threshold: t, created: now, every: every})
	}
	return out
}

// firstValueTimeout returns how long to wait for the metric's first value. The timeout allows for a
// rate, which needs two readings to produce a value.
func (g *monitor) firstValueTimeout() time.Duration { return 3 * g.every }

// observe processes a value. It returns a message if a breach starts or ends, and otherwise "".
func (g *monitor) observe(now time.Time, value float64) (news string) {
	g.seen, g.value = true, value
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
	return fmt.Sprintf("%s is over: %s is %s", g, g.Metric, formatNumber(g.value))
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
