// Package measure is what a machine knows of how it fares, beside the values in package series: its
// facts, the thresholds that are breached, the sources that fail; and the Report in which it tells
// all of that to another member.
package measure

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/node/internal/series"
	"github.com/starling-swarm/starling/node/internal/text"
)

// A Board holds what is true now. Its zero value is empty, and it is safe for concurrent use.
type Board struct {
	mu    sync.Mutex // guards what follows
	facts map[string]string
}

// SetFacts replaces the facts.
func (b *Board) SetFacts(facts map[string]string) {
	kept := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(facts)) {
		if len(kept) < maxFacts {
			kept[name] = text.Plain(facts[name], maxFactBytes)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.facts = kept
}

// Report is what the board and the series say now.
func (b *Board) Report(now time.Time, s *series.Store, d Detail) *Report {
	b.mu.Lock()
	r := &Report{Format: format, Facts: maps.Clone(b.facts)}
	b.mu.Unlock()
	if d == Facts {
		return r
	}
	for _, x := range s.Latest() {
		v := Value{Name: x.Name, Value: x.Value, Age: age(now, x.At)}
		if d >= LastDay {
			v.Day = dayOf(s, x.Name, now)
		}
		r.Values = append(r.Values, v)
	}
	return r
}
