package voter

import (
	"fmt"
	"sync"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// minConcurrentCatchUps is the lower bound of the limit on concurrent catch-ups. In larger swarms
// the limit is a tenth of the members.
const minConcurrentCatchUps = 2

// catchUpTimeout is how long a robot counts as catching up if it reports no result.
const catchUpTimeout = 2 * time.Minute

// CatchUpsFull ends the refusal that a robot receives while too many others are catching up.
// Released builds match the text, so model.DisplayReason rewords it.
const CatchUpsFull = "robots are between two releases already; wait"

// catchups tracks the robots that this voter has recently permitted to catch up. Robots that are
// voters use voterLock instead.
type catchups struct {
	mu sync.Mutex // guards at
	at map[member.Index]time.Time
}

// enter registers robot i as catching up, unless the number of other robots that are catching up
// has reached the limit. That number includes the robots that are already registered and the robots
// in the given set. enter returns the reason for a refusal, or "".
func (c *catchups) enter(i member.Index, others member.Set, limit int) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for k, at := range c.at {
		if time.Since(at) > catchUpTimeout {
			delete(c.at, k)
		} else if k != i {
			others = others.With(int(k))
		}
	}
	if n := others.Count(); n >= limit {
		return fmt.Sprintf("%d %s", n, CatchUpsFull)
	}
	c.at[i] = time.Now()
	return ""
}

// leave records that robot i has finished catching up.
func (c *catchups) leave(i member.Index) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.at, i)
}

// grantCatchUp permits a limited number of robots at a time to switch outside a batch. It counts
// the robots that this voter has permitted and those that report a trial. It returns the reason for
// a refusal, or "".
func (ab *arbiter) grantCatchUp(v *verified.View, a *order.Armed) string {
	var onTrial member.Set
	for _, m := range v.Roster.Members {
		if m.Index != a.Robot && ab.onTrial(v, m.Index, catchUpTimeout) {
			onTrial = onTrial.With(int(m.Index))
		}
	}
	return ab.catchups.enter(a.Robot, onTrial, max(minConcurrentCatchUps, len(v.Roster.Members)/10))
}
