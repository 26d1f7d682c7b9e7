package measure

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// leastCalm is how long a breach lasts at least: a probe sees it, and a value that flutters fills no history.
const leastCalm = 2 * time.Second

// A guard follows one threshold. It is breached by a value when all were beyond it since one that came For
// earlier: time alone breaches nothing. It is over when none has been for as long. It reads no clock.
type guard struct {
	manifest.Threshold
	made  time.Time
	every time.Duration // how often values are expected

	seen     bool
	value    float64   // the newest
	outside  float64   // the newest that was beyond
	beyond   time.Time // since when all values are; zero if the newest is not
	within   time.Time // likewise
	breached time.Time // when the values began that breached it; zero while it is not
}

func newGuards(now time.Time, all []manifest.Threshold, every time.Duration) (out []*guard) {
	for _, t := range all {
		out = append(out, &guard{Threshold: t, made: now, every: every})
	}
	return out
}

// patience is how long its first value may take: a rate needs two readings.
func (g *guard) patience() time.Duration { return 3 * g.every }

// see takes in a value. It returns words if the threshold is breached by it, or that is over.
func (g *guard) see(now time.Time, value float64) (news string) {
	g.seen, g.value = true, value
	if !(g.Above != nil && value > *g.Above || g.Below != nil && value < *g.Below) {
		if g.beyond = (time.Time{}); g.within.IsZero() {
			g.within = now
		}
		return g.calm(now)
	}
	if g.within, g.outside = (time.Time{}), value; g.beyond.IsZero() {
		g.beyond = now
	}
	if !g.breached.IsZero() || now.Sub(g.beyond) < g.For {
		return ""
	}
	g.breached = g.beyond
	return g.words()
}

// calm ends a breach whose values have been good for long enough, and returns words then.
func (g *guard) calm(now time.Time) (news string) {
	if g.breached.IsZero() || g.within.IsZero() || now.Sub(g.within) < max(g.For, leastCalm) {
		return ""
	}
	g.breached = time.Time{}
	return fmt.Sprintf("%s is over: %s is %s", g, g.Metric, number(g.value))
}

// words say how a breached threshold is: "motor_celsius is 91, above 80 for 30s".
func (g *guard) words() string {
	is, side, bound := "is", "below", g.Below
	if g.beyond.IsZero() {
		is = "was"
	}
	if g.Above != nil && g.outside > *g.Above {
		side, bound = "above", g.Above
	}
	out := fmt.Sprintf("%s %s %s, %s %s", g.Metric, is, number(g.outside), side, number(*bound))
	if g.For > 0 {
		out += " for " + g.For.String()
	}
	return out
}

// same reports whether two guards judge alike.
func (g *guard) same(h *guard) bool {
	equal := func(a, b *float64) bool { return a == b || a != nil && b != nil && *a == *b }
	return g.Name == h.Name && g.Metric == h.Metric && g.For == h.For && g.Fails == h.Fails && equal(g.Above, h.Above) && equal(g.Below, h.Below)
}

// number is x to six digits, and whole if it has more.
func number(x float64) string {
	if a := math.Abs(x); a >= 1e5 && a < 1e18 {
		return strconv.FormatFloat(x, 'f', 0, 64)
	}
	return strconv.FormatFloat(x, 'g', 6, 64)
}
