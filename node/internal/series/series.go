// Package series keeps what a machine has measured of itself: each metric for a fortnight, the
// older the coarser, in a bounded room.
//
//	s, err := series.Open(path)
//	err = s.Add(time.Now(), "path_error_m", 0.12)
//	median, ok := series.Median(s.Between("path_error_m", from, to))
//
// It also knows since when each component has run what it runs, and never merges points across
// that moment: what was before a release stays apart from what came with it.
//
// Robots' clocks jump. When this one does, all that is kept moves with it, so that ages stay true.
package series

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
)

const (
	// MaxSeries bounds the metrics of a machine. One more takes the place of one that has been
	// silent for a day, or is refused.
	MaxSeries = 64
	// Kept is how far back a series goes: a week of watching, and the week before it.
	Kept = 14 * 24 * time.Hour
	// leastStep is the least by which a clock must jump to count as set, not as corrected.
	leastStep = time.Minute
)

// ErrRefused is wrapped by the reason why a value is not kept.
var ErrRefused = errors.New("metric not kept")

// A Point stands for Count values from At on.
type Point struct {
	_                struct{} `cbor:",toarray"`
	At               int64    // Unix seconds
	Count            uint32
	Min, Median, Max float32
}

// A Reading is the newest value of a metric, exactly.
type Reading struct {
	Name  string
	Value float64
	At    time.Time
}

// A Store is the series of one machine. It is safe for concurrent use.
type Store struct {
	path string

	mu    sync.Mutex // guards what follows; never held over I/O
	kept  contents
	last  time.Time // of the newest call that brought a time; without a monotonic reading after Open
	dirty bool
}

// contents is what the file holds.
type contents struct {
	Format uint               `cbor:"0,keyasint"`
	Series map[string]*series `cbor:"1,keyasint"`
	Runs   map[string]run     `cbor:"2,keyasint"` // by component
}

type series struct {
	_      struct{} `cbor:",toarray"`
	Points []Point  // oldest first; at least one
	Value  float64  // the newest, and
	At     int64    // when it came
}

// A run is a release that a component runs.
type run struct {
	_       struct{} `cbor:",toarray"`
	Release manifest.Digest
	Since   int64 // Unix seconds
}

// Add keeps a value. Errors wrap ErrRefused.
func (s *Store) Add(now time.Time, name string, value float64) error {
	if err := rollout.CheckMetricName(name); err != nil {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	if math.IsNaN(value) || math.Abs(value) > math.MaxFloat32 {
		return fmt.Errorf("%w: %s is %v, which is no number that can be compared", ErrRefused, name, value)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.follow(now)
	x := s.kept.Series[name]
	if x == nil {
		if len(s.kept.Series) >= MaxSeries && !s.dropSilent(at) {
			return fmt.Errorf("%w: %s: a machine keeps %d metrics at most", ErrRefused, name, MaxSeries)
		}
		x = &series{}
		s.kept.Series[name] = x
	}
	v := float32(value)
	x.Value, x.At, s.dirty = value, max(at, x.At), true
	x.Points = append(x.Points, Point{At: x.At, Count: 1, Min: v, Median: v, Max: v})
	if len(x.Points) > maxPoints || len(x.Points) == cap(x.Points) {
		x.Points = thin(x.Points, at, s.cuts())
	}
	return nil
}

// dropSilent forgets the metric that has been silent for longest, if that is a day.
func (s *Store) dropSilent(now int64) bool {
	oldest := ""
	for _, name := range slices.Sorted(maps.Keys(s.kept.Series)) {
		if oldest == "" || s.kept.Series[name].At < s.kept.Series[oldest].At {
			oldest = name
		}
	}
	if now-s.kept.Series[oldest].At < day {
		return false
	}
	delete(s.kept.Series, oldest)
	return true
}

// cuts are the moments across which nothing is merged.
func (s *Store) cuts() (at []int64) {
	for _, r := range s.kept.Runs {
		at = append(at, r.Since)
	}
	return at
}

// follow returns now in seconds, after it has moved what is kept by as much as the clock has
// jumped. Over a restart only a jump back can be seen. mu is held.
func (s *Store) follow(now time.Time) int64 {
	wall := now.Round(0).Sub(s.last.Round(0))
	step := wall - max(0, now.Sub(s.last))
	if !s.last.IsZero() && step.Abs() >= leastStep {
		by := int64(step / time.Second)
		for _, x := range s.kept.Series {
			x.At += by
			for i := range x.Points {
				x.Points[i].At += by
			}
		}
		for component, r := range s.kept.Runs {
			r.Since += by
			s.kept.Runs[component] = r
		}
	}
	s.last = now
	return now.Unix()
}

// Latest is the newest value of each metric, by name.
func (s *Store) Latest() []Reading {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]Reading, 0, len(s.kept.Series))
	for _, name := range slices.Sorted(maps.Keys(s.kept.Series)) {
		x := s.kept.Series[name]
		out = append(out, Reading{name, x.Value, time.Unix(x.At, 0)})
	}
	return out
}

// Between is a copy of the points of a metric that begin from from on and not after to, oldest first.
func (s *Store) Between(name string, from, to time.Time) []Point {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.kept.Series[name]
	if x == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(x.Points), func(p Point) bool { return p.At < from.Unix() || p.At > to.Unix() })
}

// Runs notes what a component runs now, and reports whether that is news.
func (s *Store) Runs(now time.Time, component string, release manifest.Digest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.follow(now)
	if r, ok := s.kept.Runs[component]; ok && r.Release == release {
		return false
	}
	s.kept.Runs[component] = run{Release: release, Since: at + 1} // what this second has brought is the old one's
	s.dirty = s.dirty || len(s.kept.Series) > 0
	return true
}

// Since is from when on the component has run what Runs was told last; zero if it never was.
func (s *Store) Since(now time.Time, component string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.follow(now)
	if r, ok := s.kept.Runs[component]; ok {
		return time.Unix(r.Since, 0)
	}
	return time.Time{}
}
