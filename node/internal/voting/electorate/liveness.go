package electorate

import (
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// ProbesPerTimeout is how many times each voter probes another within the timeout after which a voter
// counts as dead.
const ProbesPerTimeout = 10

// Liveness tracks when one voter last reached each of the other voters. It uses only authenticated
// responses and ignores gossip, which any member can forge. A node that responds while its replica
// is not running counts as unreachable.
type Liveness struct {
	Interval time.Duration // interval between probes

	mu    sync.Mutex // guards seats; never held across I/O
	seats map[envelope.Key]voterState
}

type voterState struct {
	server   string
	lastSeen time.Time // time of the last response, or of the start of tracking
	missed   int       // failed probes since then
	lost     bool
}

// NewLiveness returns an empty Liveness. Its argument is the interval between probes.
func NewLiveness(every time.Duration) *Liveness {
	return &Liveness{Interval: every, seats: map[envelope.Key]voterState{}}
}

// Reset discards all observations, because observations from this node's earlier period as a voter
// are stale.
func (r *Liveness) Reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.seats)
}

// Watch sets the voters to track. The timeout of newly tracked voters starts at now.
func (r *Liveness) Watch(e *order.Electorate, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := make(map[envelope.Key]voterState, len(e.Voters))
	for _, v := range e.Voters {
		old, ok := r.seats[v.Key]
		if !ok || old.server != v.Server {
			old = voterState{server: v.Server, lastSeen: now}
		}
		next[v.Key] = old
	}
	r.seats = next
}

// Record records a voter's response to a probe. The zero Response means that it did not respond.
func (r *Liveness) Record(k envelope.Key, a Response, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e, ok := r.seats[k]
	if !ok {
		return
	}
	if e.lost = a.Lost == e.server; a.Server == e.server {
		e.lastSeen, e.missed, e.lost = now, 0, false
	} else {
		e.missed++
	}
	r.seats[k] = e
}

// Unreachable returns how long a voter has been unreachable and whether it has lost its log. Both are zero
// for an untracked voter. Each failed probe counts for at most one interval, so time during which
// this node was suspended does not count.
func (r *Liveness) Unreachable(k envelope.Key, now time.Time) (unheard time.Duration, lost bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.seats[k]
	return min(now.Sub(e.lastSeen), time.Duration(e.missed)*r.Interval), e.lost
}

const (
	// minObserved is how long a voter must observe before it compares members. After less than a
	// day, the members of its own shift would seem to be always online.
	minObserved = 24 * time.Hour
	// maxObserved is the total at which all observations are halved, so that old ones fade.
	maxObserved = 14 * minObserved
)

// Attendance measures how long each member is online while this node is a voter. It is not safe for
// concurrent use.
type Attendance struct {
	observed time.Duration
	online   map[member.Index]time.Duration
}

// Observe records the members that were online during an interval.
func (a *Attendance) Observe(online []member.Index, interval time.Duration) {
	if a.online == nil {
		a.online = map[member.Index]time.Duration{}
	}
	for _, i := range online {
		a.online[i] += interval
	}
	if a.observed += interval; a.observed >= maxObserved {
		a.observed /= 2
		for i := range a.online {
			a.online[i] /= 2
		}
	}
}

// Online returns the recent online time of each member, or nil if too little has been observed.
func (a *Attendance) Online() map[member.Index]time.Duration {
	if a.observed < minObserved {
		return nil
	}
	return a.online
}
