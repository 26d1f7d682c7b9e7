// Package series stores a machine's metrics as time series. It keeps two weeks of each metric in
// bounded space by downsampling older values.
//
//	s, err := series.Open(path)
//	err = s.Add(time.Now(), "path_error_m", 0.12)
//	median, ok := series.Median(s.Between("path_error_m", from, to))
//
// It also records when each component's running release started, and never merges points across
// that time. Values from before and after an update therefore stay separate.
//
// Robots' clocks can jump. The store then shifts all timestamps by the same amount, so that ages
// stay correct.
package series

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
)

const (
	// MaxSeries limits the metrics of a machine. A further metric replaces one that has had no
	// value for a day, or is rejected.
	MaxSeries = 64
	// Retention is the retention period: up to a week of soak time, plus the week before it.
	Retention = 14 * 24 * time.Hour
	// minClockJump is the smallest clock change that counts as a jump rather than a correction.
	minClockJump = time.Minute
)

// ErrRefused is wrapped by the error for a value that is not stored.
var ErrRefused = errors.New("metric not stored")

// A Point summarizes Count values, the first of which arrived at time At.
type Point struct {
	_                struct{} `cbor:",toarray"`
	At               int64    // Unix seconds
	Count            uint32
	Min, Median, Max float32
}

// A Reading is the latest value of a metric, at full precision.
type Reading struct {
	Name  string
	Value float64
	At    time.Time
}

// A Store holds the time series of one machine. It is safe for concurrent use.
type Store struct {
	path string

	mu    sync.Mutex // guards the fields below; never held across I/O
	data  contents
	last  time.Time // the time passed to the latest call; has no monotonic reading right after Open
	dirty bool
}

// contents is the persisted part of a Store.
type contents struct {
	Format uint               `cbor:"0,keyasint"`
	Series map[string]*series `cbor:"1,keyasint"`
	Runs   map[string]run     `cbor:"2,keyasint"` // by component
}

type series struct {
	_      struct{} `cbor:",toarray"`
	Points []Point  // oldest first; at least one
	Value  float64  // the latest value
	At     int64    // time of the latest value, in Unix seconds
}

// A run records which release a component runs, and since when.
type run struct {
	_       struct{} `cbor:",toarray"`
	Release manifest.Digest
	Since   int64 // Unix seconds
}

// Add stores a value. Its errors wrap ErrRefused.
func (s *Store) Add(now time.Time, name string, value float64) error {
	if err := rollout.CheckMetricName(name); err != nil {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	if math.IsNaN(value) || math.Abs(value) > math.MaxFloat32 {
		return fmt.Errorf("%w: %s is %v, which is not a number or out of range", ErrRefused, name, value)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.adjustClock(now)
	x := s.data.Series[name]
	if x == nil {
		if len(s.data.Series) >= MaxSeries && !s.evictStale(at) {
			return fmt.Errorf("%w: %s: a node stores at most %d metrics", ErrRefused, name, MaxSeries)
		}
		x = &series{}
		s.data.Series[name] = x
	}
	v := float32(value)
	x.Value, x.At, s.dirty = value, max(at, x.At), true
	x.Points = append(x.Points, Point{At: x.At, Count: 1, Min: v, Median: v, Max: v})
	if len(x.Points) > maxPoints || len(x.Points) == cap(x.Points) {
		x.Points = downsample(x.Points, at, s.boundaries())
	}
	return nil
}

// evictStale removes the least recently updated metric if its last update is at least a day old. It
// reports whether a metric was removed.
func (s *Store) evictStale(now int64) bool {
	oldest := ""
	for _, name := range slices.Sorted(maps.Keys(s.data.Series)) {
		if oldest == "" || s.data.Series[name].At < s.data.Series[oldest].At {
			oldest = name
		}
	}
	if now-s.data.Series[oldest].At < day {
		return false
	}
	delete(s.data.Series, oldest)
	return true
}

// boundaries returns the release start times, across which points are never merged.
func (s *Store) boundaries() (at []int64) {
	for _, r := range s.data.Runs {
		at = append(at, r.Since)
	}
	return at
}

// adjustClock shifts all timestamps if the clock has jumped, and returns now in Unix seconds.
// Across a restart it can detect only backward jumps. The caller must hold mu.
func (s *Store) adjustClock(now time.Time) int64 {
	wall := now.Round(0).Sub(s.last.Round(0))
	step := wall - max(0, now.Sub(s.last))
	if !s.last.IsZero() && step.Abs() >= minClockJump {
		by := int64(step / time.Second)
		for _, x := range s.data.Series {
			x.At += by
			for i := range x.Points {
				x.Points[i].At += by
			}
		}
		for component, r := range s.data.Runs {
			r.Since += by
			s.data.Runs[component] = r
		}
	}
	s.last = now
	return now.Unix()
}

// Latest returns the latest value of each metric, sorted by name.
func (s *Store) Latest() []Reading {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]Reading, 0, len(s.data.Series))
	for _, name := range slices.Sorted(maps.Keys(s.data.Series)) {
		x := s.data.Series[name]
		out = append(out, Reading{name, x.Value, time.Unix(x.At, 0)})
	}
	return out
}

// Between returns a copy of a metric's points that start in [from, to], oldest first.
func (s *Store) Between(name string, from, to time.Time) []Point {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.data.Series[name]
	if x == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(x.Points), func(p Point) bool { return p.At < from.Unix() || p.At > to.Unix() })
}

// SetRunning records the release that a component runs, and reports whether it has changed.
func (s *Store) SetRunning(now time.Time, component string, release manifest.Digest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.adjustClock(now)
	if r, ok := s.data.Runs[component]; ok && r.Release == release {
		return false
	}
	s.data.Runs[component] = run{Release: release, Since: at + 1} // values from the current second belong to the old release
	s.dirty = s.dirty || len(s.data.Series) > 0
	return true
}

// RunningSince returns when the component's recorded release started, or the zero time if none is
// recorded.
func (s *Store) RunningSince(now time.Time, component string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.adjustClock(now)
	if r, ok := s.data.Runs[component]; ok {
		return time.Unix(r.Since, 0)
	}
	return time.Time{}
}

// Measure returns the two medians of a metric that a rollout compares. The parameter since is the
// time at which the running release started. The current median covers the most recent period of
// length span, excluding any time before the release started. If onTrial is set, the baseline
// median covers the week before the release started. Otherwise it covers the week before the
// current median's period.
//
// An infrequent metric, such as one value per trip, may have no value in the most recent period.
// The current median then covers the values since the release started, going back at most a day.
func (s *Store) Measure(name string, now, since time.Time, span time.Duration, onTrial bool) rollout.Measure {
	median := func(from, to time.Time) *rollout.Value {
		if m, ok := Median(s.Between(name, from, to)); ok {
			return new(rollout.ValueOf(m))
		}
		return nil
	}
	var m rollout.Measure
	var from time.Time
	for _, back := range []time.Duration{span, max(span, day*time.Second)} {
		if from = now.Add(-back); from.Before(since) {
			from = since
		}
		if m.Now = median(from, now); m.Now != nil {
			break
		}
	}
	if onTrial {
		from = since
	}
	m.Before = median(from.Add(-rollout.Week*time.Second), from.Add(-time.Second))
	return m
}

const (
	format = 1
	// MaxFileBytes limits the file, which holds the encoded contents followed by their digest.
	MaxFileBytes = 2 << 20
)

// Open loads the file that Save wrote. On error it still returns a usable, empty Store.
func Open(path string) (*Store, error) {
	s := &Store{path: path, data: contents{Format: format, Series: map[string]*series{}, Runs: map[string]run{}}}
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	kept, err := decode(data)
	if err != nil {
		return s, fmt.Errorf("read %s: %w", path, err)
	}
	s.data = kept
	for _, x := range kept.Series {
		if at := time.Unix(x.At, 0); s.last.IsZero() || at.After(s.last) {
			s.last = at
		}
	}
	return s, nil
}

func decode(data []byte) (c contents, err error) {
	body := data[:max(0, len(data)-manifest.DigestBytes)]
	if sum := manifest.Sum(body); string(sum[:]) != string(data[len(body):]) {
		return c, errors.New("the file is damaged: checksum mismatch")
	}
	if err := canonical.DecodeFormat(body, MaxFileBytes, "metrics", format, &c); err != nil {
		return c, err
	}
	for name, x := range c.Series {
		if rollout.CheckMetricName(name) != nil || x == nil || slices.ContainsFunc(x.Points, func(p Point) bool { return p.Count == 0 }) {
			return c, fmt.Errorf("%w: series %.64q", canonical.ErrMalformed, name)
		}
	}
	return c, nil
}

// Save writes the series to disk if they have changed. It must not be called concurrently with
// itself.
func (s *Store) Save(now time.Time) error {
	s.mu.Lock()
	if !s.dirty {
		s.mu.Unlock()
		return nil
	}
	at := s.adjustClock(now)
	for name, x := range s.data.Series {
		if x.Points = downsample(x.Points, at, s.boundaries()); len(x.Points) == 0 {
			delete(s.data.Series, name)
		}
	}
	data := canonical.Encode(s.data)
	s.dirty = false
	s.mu.Unlock()
	sum := manifest.Sum(data)
	err := durable.WriteFile(s.path, append(data, sum[:]...), 0o600)
	if err != nil {
		s.mu.Lock()
		s.dirty = true
		s.mu.Unlock()
	}
	return err
}
