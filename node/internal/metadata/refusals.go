package metadata

import (
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
)

// Members tell nothing to whom they have revoked, not even that. But each build answers every member
// that asks what it has missed: who proves its key and refuses takes this node for a stranger. That is
// its word and no proof, so it makes a warning and changes nothing else.

// Refusals remembers who has refused this node since anybody has answered it. Its zero value is ready.
type Refusals struct {
	mu sync.Mutex
	by []refuser // one for each member at most
}

type refuser struct {
	member      member.Index
	first, last time.Time
}

// note takes how a member has answered.
func (t *Refusals) note(now time.Time, i member.Index, err error) {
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

// Persistent are those who have kept refusing for so long: a node that starts refuses everybody for a moment.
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
