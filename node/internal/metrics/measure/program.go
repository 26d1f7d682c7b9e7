package measure

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
)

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
