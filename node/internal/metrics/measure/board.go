// Package measure collects a machine's metrics. It reads system metrics from Linux, and the sources
// named in the configuration and in releases. It stores the values with package series, checks them
// against thresholds, and summarizes them for other members in a Report.
//
// It needs no network connection and runs only the commands that are configured.
package measure

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/internal/metrics/series"
)

// DefaultEvery is the default sampling interval. Six values per minute are enough for a median and
// cost little.
const DefaultEvery = 10 * time.Second

// Config configures a Collector.
type Config struct {
	// Machine holds the machine's own sources and thresholds. Its Every is the default interval for
	// all sources; zero means DefaultEvery.
	Machine install.Measures
	// Root is the directory that contains proc, sys and etc. If it is empty, no system metrics are
	// collected.
	Root string
	// Disk is a directory on the file system whose usage is measured.
	Disk   string
	Series *series.Store
	// OnThreshold is called when a threshold is breached and when the breach ends. component is empty for
	// the machine's own thresholds.
	OnThreshold func(component string, over bool, words string)
	// Secrets are removed from the errors of sources. It may be nil.
	Secrets *redact.Known
	Log     *slog.Logger
}

// A Collector collects metrics and tracks thresholds and failing sources. The zero value reports no
// problems; all other use requires Open. It is safe for concurrent use.
type Collector struct {
	// OwnFacts are reported in addition to the system's. Set them before Run.
	OwnFacts map[string]string
	cfg      Config

	mu           sync.Mutex // guards the fields below; never held across I/O or Config.OnThreshold
	facts        map[string]string
	scopes       map[string]*scope      // by component; "" is the machine
	exits        map[string][]time.Time // exit times by component, oldest first; at most maxExits each
	overriddenAt map[string]time.Time   // when another source last provided each of builtinMetrics
}

// A scope holds the thresholds and source failures of the machine or of one component's release.
type scope struct {
	monitors []*monitor
	trial    []*monitor        // thresholds that fail a trial; they see only values since the program's start
	faults   map[string]*fault // by source name
}

// Open initializes b and must be called first. It starts no goroutines.
func (b *Collector) Open(cfg Config) {
	cfg.Machine.Every = cmp.Or(cfg.Machine.Every, DefaultEvery)
	b.cfg, b.exits, b.overriddenAt = cfg, map[string][]time.Time{}, map[string]time.Time{}
	b.scopes = map[string]*scope{"": {monitors: newMonitors(time.Now(), cfg.Machine.Thresholds, cfg.Machine.Every), faults: map[string]*fault{}}}
}

// Run collects the system metrics and reads the machine's sources until ctx ends.
func (b *Collector) Run(ctx context.Context, components func() []string) error {
	var g errgroup.Group
	if b.cfg.Root != "" {
		g.Go(func() error { return b.collectBuiltin(ctx, components) })
	}
	b.mu.Lock()
	s := b.scopes[""]
	b.mu.Unlock()
	g.Go(func() error { return b.runSources(ctx, "", s, b.cfg.Machine) })
	return g.Wait()
}

// Add stores a value and checks it against the thresholds. NaN means that the metric has no value.
// Add returns the errors of series.Store.Add.
func (b *Collector) Add(now time.Time, name string, value float64) error {
	return b.addFrom(now, name, value, 0)
}

// addFrom is Add for a metric whose next value is due within the given time. Zero means unknown.
func (b *Collector) addFrom(now time.Time, name string, value float64, due time.Duration) error {
	if slices.Contains(builtinMetrics, name) && !math.IsNaN(value) {
		b.mu.Lock()
		b.overriddenAt[name] = now
		b.mu.Unlock()
	}
	return b.add(now, name, value, due)
}

func (b *Collector) add(now time.Time, name string, value float64, due time.Duration) error {
	b.updateMonitors(func(g *monitor) string { // check thresholds even if the store rejects the metric
		if g.Metric != name {
			return ""
		}
		return g.observe(now, value, due)
	})
	if math.IsNaN(value) {
		return nil
	}
	// The store, reports, JSON and comparisons hold only finite numbers.
	return b.cfg.Series.Add(now, name, max(-math.MaxFloat32, min(value, math.MaxFloat32)))
}

// updateMonitors calls the given function on every threshold monitor, and reports the breaches that
// start or end as a result.
func (b *Collector) updateMonitors(step func(*monitor) (news string)) {
	var notes []func()
	b.mu.Lock()
	for _, component := range slices.Sorted(maps.Keys(b.scopes)) {
		s := b.scopes[component]
		for _, g := range s.trial {
			step(g)
		}
		for _, g := range s.monitors {
			if news, over := step(g), g.breached.IsZero(); news != "" {
				notes = append(notes, func() { b.cfg.OnThreshold(component, over, news) })
			}
		}
	}
	b.mu.Unlock()
	for _, note := range notes {
		note()
	}
}

// Problems returns the breached thresholds and the failing metric sources. The machine's own
// problems come before those of the components. If a threshold's metric has no current value, the
// threshold counts as a failing source.
func (b *Collector) Problems(now time.Time) (breaches, faults []Problem) {
	trouble := func(to []Problem, component, name, words string, since time.Time) []Problem {
		if component != "" {
			name = component + "/" + name
		}
		if len(to) == maxTroubles {
			return to
		}
		return append(to, Problem{Name: human.OneLine(name, maxFactBytes), Text: human.OneLine(words, maxProblemText), Age: age(now, since)})
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, component := range slices.Sorted(maps.Keys(b.scopes)) {
		s := b.scopes[component]
		for _, g := range s.monitors {
			if !g.breached.IsZero() {
				breaches = trouble(breaches, component, g.String(), g.describe(), g.breached)
			}
			if why, since := g.missing(now); why != "" {
				faults = trouble(faults, component, g.String(), why+", so this threshold cannot be checked", since)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(s.faults)) {
			faults = trouble(faults, component, name, s.faults[name].text, s.faults[name].since)
		}
	}
	return breaches, faults
}

// Report returns the current facts, values and problems at the requested level of detail.
func (b *Collector) Report(now time.Time, d Detail) *Report {
	b.mu.Lock()
	r := &Report{Format: format, Facts: maps.Clone(b.facts)}
	b.mu.Unlock()
	if d == Facts {
		return r
	}
	r.Breaches, r.Faults = b.Problems(now)
	for _, x := range b.cfg.Series.Latest() {
		v := Value{Name: x.Name, Value: x.Value, Age: age(now, x.At)}
		if d >= LastDay {
			v.Day = dayOf(b.cfg.Series, x.Name, now)
		}
		r.Values = append(r.Values, v)
	}
	return r
}

// repeat calls f immediately and then periodically until ctx ends.
func repeat(ctx context.Context, every time.Duration, f func(now time.Time)) error {
	for now := range async.Every(ctx, every) {
		if ctx.Err() == nil {
			f(now)
		}
	}
	return nil
}
