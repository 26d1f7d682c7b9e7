package series

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
)

const (
	format = 1
	// MaxFileBytes bounds the file: the contents, and their digest behind them.
	MaxFileBytes = 2 << 20
)

// Open reads what Save has written. It returns a Store also with an error: that one is empty.
func Open(path string) (*Store, error) {
	s := &Store{path: path, kept: contents{Format: format, Series: map[string]*series{}, Runs: map[string]run{}}}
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
	s.kept = kept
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
		return c, errors.New("it is damaged")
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

// Save writes the series down, if they have changed. One goroutine calls it.
func (s *Store) Save(now time.Time) error {
	s.mu.Lock()
	if !s.dirty {
		s.mu.Unlock()
		return nil
	}
	at := s.follow(now)
	for name, x := range s.kept.Series {
		if x.Points = thin(x.Points, at, s.cuts()); len(x.Points) == 0 {
			delete(s.kept.Series, name)
		}
	}
	data := canonical.Encode(s.kept)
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
