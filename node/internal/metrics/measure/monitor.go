package measure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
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

func newMonitors(now time.Time, all []manifest.Threshold, every time.Duration) []*monitor {
	return lists.Map(all, func(t manifest.Threshold) *monitor { return &monitor{Threshold: t, created: now, every: every} })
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

// trialProbeInterval is how often a trial checks its thresholds. It must be shorter than
// minRecovery.
const trialProbeInterval = time.Second

// Program activates the thresholds of a component's release. Call it at each start of the program,
// with a ctx that ends when the program stops. The first result holds the probes for those
// thresholds whose breach fails a trial. The second result is a function that reads the release's
// metric sources until ctx ends.
func (b *Collector) Program(ctx context.Context, component string, d install.Driver) (probes []install.Watch, read func() error) {
	var m install.Measures
	var err error
	if knows, is := d.(install.Measuring); is {
		m, err = knows.Measures()
	}
	m.Every = cmp.Or(m.Every, b.cfg.Machine.Every)
	slowest := max(m.Every, b.cfg.Machine.Every)
	for _, x := range slices.Concat(m.Sources, b.cfg.Machine.Sources) {
		slowest = max(slowest, x.Every)
	}
	failing := slices.DeleteFunc(slices.Concat(b.cfg.Machine.Thresholds, m.Thresholds), func(t manifest.Threshold) bool { return !t.Fails })
	now := time.Now()
	s := &scope{monitors: newMonitors(now, m.Thresholds, slowest), trial: newMonitors(now, failing, min(slowest, DefaultEvery)), faults: map[string]*fault{}}
	for _, g := range b.replace(ctx, component, s) {
		b.cfg.OnThreshold(component, true, g.String()+" is resolved: the running release does not define this threshold")
	}
	if err != nil || len(s.trial) > 0 { // a program must not pass because its thresholds are unreadable
		probes = []install.Watch{{Name: "threshold", Prober: &trialProbe{b: b, monitors: s.trial, loadErr: err}, Every: trialProbeInterval, FailAfter: 1}}
	}
	return probes, func() error { return b.runSources(ctx, component, s, m) }
}

// replace makes s the component's scope, which holds its threshold monitors. Unchanged thresholds
// keep their state. If s lacks thresholds that are currently breached, replace returns their
// monitors.
func (b *Collector) replace(ctx context.Context, component string, s *scope) (ended []*monitor) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if ctx.Err() != nil { // a later start may have replaced the scope already
		return nil
	}
	if old := b.scopes[component]; old != nil {
		for _, g := range old.monitors {
			if i := slices.IndexFunc(s.monitors, g.same); i >= 0 {
				s.monitors[i] = g
			} else if !g.breached.IsZero() {
				ended = append(ended, g)
			}
		}
	}
	b.scopes[component] = s
	return ended
}

// A trialProbe checks the thresholds that fail a trial, during one run of a program.
type trialProbe struct {
	b        *Collector
	monitors []*monitor // guarded by b.mu
	loadErr  error      // why the release's thresholds could not be read
	passed   bool       // the probe has passed at least once; owned by Probe
}

// Probe returns an error while a threshold is breached. At the start it returns install.ErrNotYet,
// until each metric has had an in-range value or has timed out. Without that wait, a trial could
// pass before anything was measured.
func (t *trialProbe) Probe(context.Context) error {
	if t.loadErr != nil {
		return t.loadErr
	}
	now, waits := time.Now(), false
	t.b.mu.Lock()
	defer t.b.mu.Unlock()
	for _, g := range t.monitors {
		if g.checkRecovery(now); !g.breached.IsZero() {
			return errors.New(g.describe())
		}
		waits = waits || !g.seen && now.Sub(g.created) < g.firstValueTimeout() || !g.outsideSince.IsZero() && now.Sub(g.outsideSince) < g.For+g.firstValueTimeout()
	}
	if waits && !t.passed {
		return install.ErrNotYet
	}
	t.passed = true
	return nil
}
