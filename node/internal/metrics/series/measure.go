package series

import (
	"time"

	"github.com/starling-swarm/starling/consensus/rollout"
)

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
