package measure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/metrics/extract"
)

const (
	// A source is reported as failing after failAfter consecutive failures, because a program needs
	// time to start and to write its file. Until then, the delay between reads is at most
	// retryDelay.
	failAfter  = 3
	retryDelay = 2 * time.Second
	// defaultMaxAge is how long a file may stay unchanged before it is reported as stale.
	defaultMaxAge = 5 * time.Minute
)

// A fault describes why a source provides no values, or only some.
type fault struct {
	text  string
	since time.Time
}

// runSources reads the metric sources of m until ctx ends, and then clears their faults. Meanwhile
// it periodically ends the threshold breaches whose values have returned to their range.
func (b *Collector) runSources(ctx context.Context, component string, s *scope, m install.Measures) error {
	var g errgroup.Group
	for _, x := range m.Sources {
		x.Every, x.Timeout = cmp.Or(x.Every, m.Every), cmp.Or(x.Timeout, install.DefaultProbeTimeout)
		x.MaxAge = cmp.Or(x.MaxAge, max(defaultMaxAge, 3*x.Every))
		g.Go(func() error {
			(&source{Source: x, b: b, began: time.Now()}).run(ctx, func(f *fault) { b.setFault(component, s, x.Name, f) })
			return nil
		})
	}
	if len(m.Thresholds) > 0 {
		g.Go(func() error {
			return repeat(ctx, minRecovery, func(now time.Time) { b.updateMonitors(func(g *monitor) string { return g.checkRecovery(now) }) })
		})
	}
	return g.Wait()
}

// setFault records the fault of a source. A nil fault clears it.
func (b *Collector) setFault(component string, s *scope, name string, f *fault) {
	b.mu.Lock()
	_, known := s.faults[name]
	if s.faults[name] = f; f == nil {
		delete(s.faults, name)
	}
	b.mu.Unlock()
	if f != nil && !known {
		b.cfg.Log.Warn("a metrics source failed", "component", component, "source", name, "err", f.text)
	}
}

// A source is the state of a metric source that is being read. One goroutine owns it.
type source struct {
	install.Source
	b     *Collector
	began time.Time

	modTime    time.Time // the file's modification time at the last read; zero before the first
	changed    time.Time // when the modification time last changed
	contentErr error     // the error from processing the file's current content
}

func (s *source) run(ctx context.Context, tell func(*fault)) {
	defer tell(nil)
	picker, err := extract.New(s.Name, s.Pick)
	if err != nil {
		tell(&fault{err.Error() + "; this may require a newer version of Starling", s.began})
		<-ctx.Done()
		return
	}
	var since time.Time
	for failures := 0; ; {
		start, wait := time.Now(), s.Every
		err := s.read(ctx, picker)
		if ctx.Err() != nil {
			return
		}
		if failures++; failures == 1 {
			since = start
		}
		switch {
		case err == nil:
			failures = 0
			tell(nil)
		case failures < failAfter:
			wait = min(wait, retryDelay)
		default:
			tell(&fault{strings.ReplaceAll(s.b.cfg.Secrets.String(err.Error()), "\n", "; "), since})
		}
		if !async.Sleep(ctx, wait-time.Since(start)) {
			return
		}
	}
}

// read reads the source and stores its values if they are new.
func (s *source) read(ctx context.Context, picker *extract.Picker) error {
	timed, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	data, written, err := s.Read(timed)
	now := time.Now()
	switch {
	case ctx.Err() != nil: // the data may belong to another release
		return ctx.Err()
	case err != nil && timed.Err() != nil:
		return fmt.Errorf("timed out after %v", s.Timeout)
	case err != nil:
		return err
	case !written.IsZero() && !s.isNew(now, written):
		if age := now.Sub(s.changed); age > s.MaxAge {
			return fmt.Errorf("%s was last written %v ago (max_age is %v)", s.File, age.Round(time.Second), s.MaxAge)
		}
		return s.contentErr
	case written.IsZero():
		written = now
	}
	values, err := picker.Read(written, data)
	due := missedReadings * s.Every
	if !s.modTime.IsZero() {
		due = s.MaxAge
	}
	for _, name := range picker.Null() {
		err = errors.Join(err, s.b.addFrom(now, name, math.NaN(), due))
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		err = errors.Join(err, s.b.addFrom(now, name, values[name], due))
	}
	if s.contentErr = err; len(data) == 0 {
		s.modTime = time.Unix(0, 0) // read again: the file may be filled within the same timestamp tick
	}
	return err
}

// isNew reports whether the source's file has been written since the last read. The file's initial
// content may come from the previous release, so that content counts as new only if it was written
// after the source started. Afterwards any change of the modification time counts, because clocks
// can go backwards.
func (s *source) isNew(now, written time.Time) bool {
	first, last := s.modTime.IsZero(), s.modTime
	s.modTime = written
	if first && (written.Before(s.began) || written.After(now)) {
		s.changed = now.Add(-max(0, now.Sub(written)))
		return false
	}
	if written.Equal(last) {
		return false
	}
	s.changed = now
	return true
}
