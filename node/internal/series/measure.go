package series

import (
	"time"

	"github.com/starling-swarm/starling/consensus/rollout"
)

// Measure is what a rollout compares of a metric: its median in the last span, and in the week before.
// since is when the release began that runs now. If that is the one on trial, the week ends there.
//
// A metric that comes seldom, once for each trip say, may have no value in the span: then those
// since the release began count, of a day at most.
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
