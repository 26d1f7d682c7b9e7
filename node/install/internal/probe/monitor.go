package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/node/install/installtypes"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/update"
)

// A Monitor runs the watches (scheduled health probes) of one payload and combines their results.
// It reports success when the latest check of every watch passed, and failure when a watch has
// failed FailAfter times in a row. If neither is the case it reports nothing, and callers must not
// treat that as success.
type Monitor struct {
	watches []installtypes.Watch
	// results is unbuffered and never closed.
	results chan update.Probe
	last    atomic.Pointer[latestResults] // nil outside Run
}

// NewMonitor validates the watches and fills in their defaults.
func NewMonitor(watches []installtypes.Watch) (*Monitor, error) {
	p := &Monitor{watches: append([]installtypes.Watch(nil), watches...), results: make(chan update.Probe)}
	var errs []error
	seen := map[string]bool{}
	for i := range p.watches {
		w := &p.watches[i]
		errs = append(errs, setDefaults(w))
		if seen[w.Name] {
			errs = append(errs, fmt.Errorf("install: duplicate probe name %q", w.Name))
		}
		seen[w.Name] = true
	}
	return p, errors.Join(errs...)
}

// Results returns the channel on which Run sends the combined results.
func (p *Monitor) Results() <-chan update.Probe { return p.results }

// A result is the outcome of one check.
type result struct {
	watch   int
	healthy bool
	failed  string // the reason, once FailAfter is reached
}

// Run runs the configured watches, and the additional watches that are passed to it, until ctx is
// cancelled. Each watch's start period (Watch.StartAfter) begins when Run is called. The
// function guard, which may be nil, may replace their probers first.
func (p *Monitor) Run(ctx context.Context, further []installtypes.Watch, guard func([]installtypes.Watch)) error {
	watches := slices.Concat(p.watches, further)
	if guard != nil {
		guard(watches)
	}
	for i := range watches {
		if err := setDefaults(&watches[i]); err != nil {
			return err
		}
	}
	if len(watches) == 0 {
		return p.alwaysHealthy(ctx)
	}
	last := newLatestResults(watches)
	p.last.Store(last)
	defer p.last.CompareAndSwap(last, nil)
	checks := make(chan result) // from each poll to combine
	g, ctx := errgroup.WithContext(ctx)
	for i := range watches {
		g.Go(func() error { return poll(ctx, i, &watches[i], checks) })
	}
	g.Go(func() error { return p.combine(ctx, last, checks) })
	return g.Wait()
}

// alwaysHealthy reports success periodically, for a payload without probes.
func (p *Monitor) alwaysHealthy(ctx context.Context) error {
	for range async.Every(ctx, installtypes.DefaultProbeEvery) {
		if !p.send(ctx, update.Probe{OK: true}) {
			break
		}
	}
	return nil
}

// An alarming Prober signals when it has probably begun to fail, so that it is checked at once.
type alarming interface {
	Alarm() <-chan struct{}
}

// poll runs one watch repeatedly and counts its consecutive failures. While the payload is starting,
// it checks at least every DefaultProbeEvery, so that a long interval does not delay the first
// success. Failures of these extra checks do not count.
func poll(ctx context.Context, i int, w *installtypes.Watch, out chan<- result) error {
	begin := time.Now()
	tick := time.NewTicker(w.Every)
	defer tick.Stop()
	failures, up, extra := 0, false, false
	var alarm <-chan struct{}
	if p, ok := w.Prober.(alarming); ok {
		alarm = p.Alarm()
	}
	for {
		err := check(ctx, w)
		if ctx.Err() != nil {
			return nil
		}
		a := result{watch: i, healthy: err == nil}
		switch {
		case err == nil:
			failures, up = 0, true
		case extra, errors.Is(err, outcome.ErrNotYet), !up && time.Since(begin) < w.StartAfter:
		default:
			if failures++; failures >= w.FailAfter || errors.Is(err, ErrFailNow) {
				a.failed = cmp.Or(err.Error(), "failed")
				failures = w.FailAfter // it stays failed until a check succeeds
			}
		}
		select {
		case out <- a:
		case <-ctx.Done():
			return nil
		}
		var soon <-chan time.Time
		if !up && w.Every > installtypes.DefaultProbeEvery && time.Since(begin) < max(w.StartAfter, w.Every) {
			soon = time.After(installtypes.DefaultProbeEvery)
		}
		select {
		case <-tick.C:
			extra = false
		case <-alarm:
			extra = false
		case <-soon:
			extra = true
		case <-ctx.Done():
			return nil
		}
	}
}

// combine receives the result of each check and combines the results of all watches. Whenever the
// combined result is a definite success or failure, combine sends it.
func (p *Monitor) combine(ctx context.Context, last *latestResults, in <-chan result) error {
	healthy := make([]bool, len(last.of)) // the latest result of each watch
	for {
		var a result
		select {
		case <-ctx.Done():
			return nil
		case a = <-in:
		}
		last.record(a)
		healthy[a.watch] = a.healthy
		r := update.Probe{OK: !slices.Contains(healthy, false)}
		if a.failed != "" {
			r.Reason = fmt.Sprintf("probe %s: %s", last.of[a.watch].Name, a.failed)
		}
		if (r.OK || a.failed != "") && !p.send(ctx, r) {
			return nil
		}
	}
}

func (p *Monitor) send(ctx context.Context, r update.Probe) bool {
	select {
	case p.results <- r:
		return true
	case <-ctx.Done():
		return false
	}
}

// latestResults holds the latest result of each watch during one Run.
type latestResults struct {
	mu sync.Mutex // guards the elements of of
	of []installtypes.ProbeAnswer
}

func newLatestResults(watches []installtypes.Watch) *latestResults {
	l := &latestResults{}
	for _, w := range watches {
		l.of = append(l.of, installtypes.ProbeAnswer{Name: w.Name})
	}
	return l
}

func (l *latestResults) record(a result) {
	if !a.healthy && a.failed == "" {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	last := &l.of[a.watch]
	last.At, last.Failure = time.Now(), a.failed
}

// Last returns the latest result of each probe in the current Run. Outside Run, it returns the
// configured probes without results.
func (p *Monitor) Last() []installtypes.ProbeAnswer {
	l := p.last.Load()
	if l == nil {
		l = newLatestResults(p.watches)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.of)
}
