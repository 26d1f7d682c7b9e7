package metadata

import (
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
)

// Refusals records the members that have refused this node's pulls since the last successful pull.
// The zero value is ready to use.
//
// Members send nothing to a revoked node, not even its revocation. But every build responds to the
// pulls of every member, so an authenticated peer that refuses a pull does not consider this node a
// member. That is no proof of a revocation, so it only causes a warning.
type Refusals struct {
	mu sync.Mutex
	by []refuser // at most one entry per member
}

type refuser struct {
	member      member.Index
	first, last time.Time
}

// record records the result of a pull from a member.
func (t *Refusals) record(now time.Time, i member.Index, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		t.by = nil
	} else if errors.Is(err, p2p.ErrRefused) {
		for j := range t.by {
			if t.by[j].member == i {
				t.by[j].last = now
				return
			}
		}
		t.by = append(t.by, refuser{i, now, now})
	}
}

// Persistent returns the members that have kept refusing for at least d. Short refusals are normal,
// because a starting node refuses all requests.
func (t *Refusals) Persistent(d time.Duration) (out []member.Index) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.by {
		if r.last.Sub(r.first) >= d {
			out = append(out, r.member)
		}
	}
	return out
}
