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
