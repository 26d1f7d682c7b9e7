// Package measure is how a machine learns how it fares. It reads what Linux tells and the sources that
// its configuration and its releases name, puts their values into package series, holds each against
// the thresholds, and tells all of that to other members in a Report.
//
// Nothing here needs a connection, and nothing runs that was not configured.
package measure

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/series"
	"github.com/starling-swarm/starling/node/internal/text"
)

// DefaultEvery is how often a machine measures: six values a minute for a median, and little work.
const DefaultEvery = 10 * time.Second

// Config is what a Board works with.
type Config struct {
	// Machine has the sources and thresholds of the machine itself. Its Every counts for whoever says none;
	// zero is DefaultEvery.
	Machine install.Measures
	// Root is where proc, sys and etc lie; empty has the machine measure nothing of itself.
	Root string
	// Disk is a folder on the disk that is measured.
	Disk   string
	Series *series.Store
	// Note is told when a threshold is breached, and when that is over. component is empty for the machine's.
	Note func(component string, over bool, words string)
	Log  *slog.Logger
}

// A Board holds what is true now. Its zero value knows of no trouble, and needs Open for all else.
// It is safe for concurrent use.
type Board struct {
	cfg Config

	mu     sync.Mutex // guards what follows; never held over I/O or Note
	facts  map[string]string
	scopes map[string]*scope      // by component; "" is the machine
	exits  map[string][]time.Time // of each component's program, oldest first; at most maxExits
	told   map[string]time.Time   // when somebody else last gave a value of one of ownNames
}

// A scope is what the machine, or the release of one component, has measured and judged.
type scope struct {
	guards []*guard
	trial  []*guard          // all that fail a trial, with the values since the program's start only
	faults map[string]*fault // by source
}

// Open readies b, before anything else is called. It starts nothing.
func (b *Board) Open(cfg Config) {
	if cfg.Machine.Every == 0 {
		cfg.Machine.Every = DefaultEvery
	}
	b.cfg, b.exits, b.told = cfg, map[string][]time.Time{}, map[string]time.Time{}
	b.scopes = map[string]*scope{"": {guards: newGuards(time.Now(), cfg.Machine.Thresholds, cfg.Machine.Every), faults: map[string]*fault{}}}
}

// Run measures the machine and reads its sources until ctx ends.
func (b *Board) Run(ctx context.Context, components []string) error {
	var g errgroup.Group
	if b.cfg.Root != "" {
		g.Go(func() error { return b.measureOwn(ctx, components) })
	}
	b.mu.Lock()
	s := b.scopes[""]
	b.mu.Unlock()
	g.Go(func() error { return b.follow(ctx, "", s, b.cfg.Machine) })
	return g.Wait()
}

// Add keeps a value, and holds it against the thresholds. Errors are those of series.Store.Add.
func (b *Board) Add(now time.Time, name string, value float64) error {
	if slices.Contains(ownNames, name) {
		b.mu.Lock()
		b.told[name] = now
		b.mu.Unlock()
	}
	return b.add(now, name, value)
}

func (b *Board) add(now time.Time, name string, value float64) error {
	if !math.IsNaN(value) && !math.IsInf(value, 0) { // also one for which the series have no room
		b.judge(func(g *guard) string {
			if g.Metric != name {
				return ""
			}
			return g.see(now, value)
		})
	}
	return b.cfg.Series.Add(now, name, value)
}

// judge takes each guard a step on, and tells what has changed by that.
func (b *Board) judge(step func(*guard) (news string)) {
	var notes []func()
	b.mu.Lock()
	for _, component := range slices.Sorted(maps.Keys(b.scopes)) {
		s := b.scopes[component]
		for _, g := range s.trial {
			step(g)
		}
		for _, g := range s.guards {
			if news, over := step(g), g.breached.IsZero(); news != "" {
				notes = append(notes, func() { b.cfg.Note(component, over, news) })
			}
		}
	}
	b.mu.Unlock()
	for _, note := range notes {
		note()
	}
}

// Troubles are the thresholds that are breached and the sources that fail, the machine's first. A threshold for
// whose metric nobody has ever given a value counts among the latter.
func (b *Board) Troubles(now time.Time) (breaches, faults []Trouble) {
	trouble := func(to []Trouble, component, name, words string, since time.Time) []Trouble {
		if component != "" {
			name = component + "/" + name
		}
		if len(to) == maxTroubles {
			return to
		}
		return append(to, Trouble{Name: text.Plain(name, maxFactBytes), Words: text.Plain(words, maxWords), Age: age(now, since)})
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, component := range slices.Sorted(maps.Keys(b.scopes)) {
		s := b.scopes[component]
		for _, g := range s.guards {
			if !g.breached.IsZero() {
				breaches = trouble(breaches, component, g.String(), g.words(), g.breached)
			} else if !g.seen && now.Sub(g.made) > max(time.Minute, g.patience()) && !b.has(g.Metric) {
				faults = trouble(faults, component, g.String(), "nothing gives a value of "+g.Metric+", so this threshold guards nothing", g.made)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(s.faults)) {
			faults = trouble(faults, component, name, s.faults[name].words, s.faults[name].since)
		}
	}
	return breaches, faults
}

func (b *Board) has(metric string) bool {
	return slices.ContainsFunc(b.cfg.Series.Latest(), func(r series.Reading) bool { return r.Name == metric })
}

// Report is what the board and the series say now.
func (b *Board) Report(now time.Time, d Detail) *Report {
	b.mu.Lock()
	r := &Report{Format: format, Facts: maps.Clone(b.facts)}
	b.mu.Unlock()
	if d == Facts {
		return r
	}
	r.Breaches, r.Faults = b.Troubles(now)
	for _, x := range b.cfg.Series.Latest() {
		v := Value{Name: x.Name, Value: x.Value, Age: age(now, x.At)}
		if d >= LastDay {
			v.Day = dayOf(b.cfg.Series, x.Name, now)
		}
		r.Values = append(r.Values, v)
	}
	return r
}

// each calls f now and again and again, until ctx ends.
func each(ctx context.Context, every time.Duration, f func(now time.Time)) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for ctx.Err() == nil {
		f(time.Now())
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
	return nil
}
