package metadata

import (
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// Holdouts records the members that keep other trust metadata, although each response to their pulls has
// the swarm's. They can verify no new release. The zero value is ready to use.
type Holdouts struct {
	mu sync.Mutex
	by map[member.Index]holdout
}

type holdout struct {
	held, offered manifest.Digest
	pulls         int
	last          time.Time
}

// holdoutPulls is the number of pulls after which lost responses no longer explain the difference.
const holdoutPulls = 5

// record notes that a member holds one version, and is offered another or the same. Pulls count once per
// interval, because a member retries quickly.
func (hs *Holdouts) record(now time.Time, i member.Index, held, offered manifest.Digest, interval time.Duration) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	if hs.by == nil {
		hs.by = map[member.Index]holdout{}
	}
	switch h := hs.by[i]; {
	case held == offered:
		delete(hs.by, i)
	case h.held != held || h.offered != offered:
		hs.by[i] = holdout{held, offered, 1, now}
	case now.Sub(h.last) >= interval:
		hs.by[i] = holdout{held, offered, h.pulls + 1, now}
	}
}

// Since returns the holdouts whose last pull is after t, sorted.
func (hs *Holdouts) Since(t time.Time) (out []member.Index) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	for i, h := range hs.by {
		if h.pulls >= holdoutPulls && h.last.After(t) {
			out = append(out, i)
		}
	}
	slices.Sort(out)
	return out
}
