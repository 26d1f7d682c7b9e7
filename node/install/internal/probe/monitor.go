package probe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/update"
)

// Probes asks all watches of one payload, and folds their answers into one: well
// when every probe was well last time it was asked, failed when one has failed
// FailAfter times in a row. In between it says nothing: silence is not health.
type Monitor struct {
	watches []Watch
	// results is sent by Run, unbuffered, and never closed.
	results chan update.Probe
	last    atomic.Pointer[lastAnswers] // of the run under way; nil while there is none
}

// NewProbes checks the watches. Without any the payload is well as long as it runs.
func NewMonitor(watches []Watch) (*Monitor, error) {
	p := &Monitor{watches: append([]Watch(nil), watches...), results: make(chan update.Probe)}
	var errs []error
	seen := map[string]bool{}
	for i := range p.watches {
		w := &p.watches[i]
		errs = append(errs, w.fill())
		if seen[w.Name] {
			errs = append(errs, fmt.Errorf("install: two probes are called %q", w.Name))
		}
		seen[w.Name] = true
	}
	return p, errors.Join(errs...)
}

// Results carries the folded answers, at each round, while Run runs.
func (p *Monitor) Results() <-chan update.Probe { return p.results }

// answer is one probe's, counted.
type answer struct {
	watch  int
	well   bool
	failed string // the reason, when FailAfter was reached
}

// RunWith is Run with further watches for this start.
func (p *Monitor) Run(ctx context.Context, further []Watch) error {
	watches := slices.Concat(p.watches, further)
	for i := range watches {
		if err := watches[i].fill(); err != nil {
			return err
		}
	}
	if len(watches) == 0 {
		return p.always(ctx)
	}
	last := newLastAnswers(watches)
	p.last.Store(last)
	defer p.last.CompareAndSwap(last, nil)
	answers := make(chan answer) // sent by each follow, read by fold
	g, ctx := errgroup.WithContext(ctx)
	for i := range watches {
		g.Go(func() error { return follow(ctx, i, &watches[i], answers) })
	}
	g.Go(func() error { return p.fold(ctx, last, answers) })
	return g.Wait()
}

// always is well without asking.
func (p *Monitor) always(ctx context.Context) error {
	tick := time.NewTicker(DefaultProbeEvery)
	defer tick.Stop()
	for p.tell(ctx, update.Probe{OK: true}) {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
	return nil
}

// follow asks one probe again and again.
func follow(ctx context.Context, i int, w *Watch, out chan<- answer) error {
	begin := time.Now()
	tick := time.NewTicker(w.Every)
	defer tick.Stop()
	failures, up := 0, false
	for {
		err := w.ask(ctx)
		if ctx.Err() != nil {
			return nil
		}
		a := answer{watch: i, well: err == nil}
		switch {
		case err == nil:
			failures, up = 0, true
		case errors.Is(err, outcome.ErrNotYet), !up && time.Since(begin) < w.StartAfter:
		default:
			if failures++; failures >= w.FailAfter || errors.Is(err, ErrFailNow) {
				a.failed = fmt.Sprintf("probe %s: %v", w.Name, err)
				failures = w.FailAfter // stays failed until it is well
			}
		}
		select {
		case out <- a:
		case <-ctx.Done():
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// fold makes one verdict of the probes' last answers.
func (p *Monitor) fold(ctx context.Context, last *lastAnswers, in <-chan answer) error {
	well := make([]bool, len(last.of)) // by watch; what it said last
	for {
		var a answer
		select {
		case <-ctx.Done():
			return nil
		case a = <-in:
		}
		last.note(a)
		well[a.watch] = a.well
		r := update.Probe{OK: !slices.Contains(well, false), Reason: a.failed}
		if (r.OK || a.failed != "") && !p.tell(ctx, r) {
			return nil
		}
	}
}

func (p *Monitor) tell(ctx context.Context, r update.Probe) bool {
	select {
	case p.results <- r:
		return true
	case <-ctx.Done():
		return false
	}
}

// A ProbeAnswer is the last answer of a probe that counted: failures do after Watch.FailAfter.
type ProbeAnswer struct {
	Name    string
	At      time.Time // zero: none has counted yet
	Failure string    // empty: it was well
}

// lastAnswers are those of one run, by watch.
type lastAnswers struct {
	mu sync.Mutex // guards the elements of of
	of []ProbeAnswer
}

func newLastAnswers(watches []Watch) *lastAnswers {
	l := &lastAnswers{}
	for _, w := range watches {
		l.of = append(l.of, ProbeAnswer{Name: w.Name})
	}
	return l
}

func (l *lastAnswers) note(a answer) {
	if !a.well && a.failed == "" {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	last := &l.of[a.watch]
	last.At, last.Failure = time.Now(), strings.TrimPrefix(a.failed, "probe "+last.Name+": ")
}

// Last is what each probe has answered since the payload's start; while none runs, the configured ones
// without an answer.
func (p *Monitor) Last() []ProbeAnswer {
	l := p.last.Load()
	if l == nil {
		l = newLastAnswers(p.watches)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.of)
}
