package electorate

import (
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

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
