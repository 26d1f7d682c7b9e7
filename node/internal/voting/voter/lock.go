package voter

import (
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/update"
)

// Voters switch releases one at a time, so that an update cannot cost the swarm its quorum. A
// rollout never puts two voters in one batch, but voters also switch outside batches: after being
// offline, and when an operator rolls back.
//
// Other robots need one acknowledgement to switch. A voter needs acknowledgements from a quorum,
// and each voter grants its lock to one voter at a time. Any two quorums share an honest voter. Two
// voters therefore never hold the lock at once, regardless of the leader and even if some voters
// lie.
//
// A rollback after a failed trial needs no lock.

// lockTimeout is how long a lock lasts if the holder reports no result. It is longer than a trial
// and its rollback. A voter that has failed permanently is replaced sooner, which also ends its
// lock.
const lockTimeout = update.DefaultHealthyDeadline + 5*time.Minute

// A lockHolder identifies the voter and the component that were granted the lock.
type lockHolder struct {
	robot     member.Index
	component string
}

// voterLock holds the locks that this voter has granted. They are not persisted. After a restart,
// the rest of the quorum still has its grants, and health reports show which robots are on trial.
type voterLock struct {
	mu      sync.Mutex // guards granted
	granted map[lockHolder]lockGrant
}

type lockGrant struct {
	at       time.Time
	sequence uint64 // the sequence number of the robot's last report before its request
}

// grant records that t holds the lock from now on.
func (s *voterLock) grant(t lockHolder, sequence uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.granted[t] = lockGrant{time.Now(), sequence}
}

// others returns the lock holders except the given member, and removes expired grants.
func (s *voterLock) others(me member.Index) map[member.Index]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[member.Index]bool{}
	for t, g := range s.granted {
		switch {
		case time.Since(g.at) > lockTimeout:
			delete(s.granted, t)
		case t.robot != me:
			out[t.robot] = true
		}
	}
	return out
}

// observe releases a lock when its holder reports that it has finished switching or is shutting
// down.
func (s *voterLock) observe(h *member.Health) {
	if isSwitching(h) && !h.Leaving {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	t := lockHolder{h.Robot, h.Component}
	if g, has := s.granted[t]; has && h.Sequence > g.sequence {
		delete(s.granted, t)
	}
}

// isSwitching reports whether a robot is requesting a switch or is between two releases.
func isSwitching(h *member.Health) bool { return h.Phase == member.Armed || isBetweenReleases(h) }

// isBetweenReleases reports whether a robot is on trial or is rolling back.
func isBetweenReleases(h *member.Health) bool {
	return h.Phase == member.Trial || h.Phase == member.Reverting
}

// NeedsLock reports whether a robot needs the voter lock to switch releases. A robot needs the lock
// if it is a voter and the swarm has several voters. The parameter empty is true if the component
// runs no release yet; no lock is needed in that case.
func NeedsLock(v *verified.View, robot member.Index, empty bool) bool {
	return len(v.Electorate.Voters) > 1 && v.Electorate.Has(robot) && !empty
}

// grantLock grants the voter lock to the requesting robot, unless another voter holds the lock. It
// determines the holder from this voter's own grants and from the health reports. It returns a
// refusal that names the holder, or "". A robot that is not a voter needs no lock.
func (ab *arbiter) grantLock(v *verified.View, a *order.Armed) string {
	if !NeedsLock(v, a.Robot, a.Empty) {
		return ""
	}
	given := ab.voterLock.others(a.Robot)
	for _, seat := range v.Electorate.Voters {
		if seat.Member != a.Robot && (given[seat.Member] || ab.onTrial(v, seat.Member, lockTimeout)) {
			return legacy.VoterTurnRefusal(v.NameOf(seat.Member))
		}
	}
	ab.voterLock.grant(lockHolder{a.Robot, a.Component}, a.Sequence)
	return ""
}

// onTrial reports whether a member's newest report on any component shows it between two releases.
// Reports older than maxAge are ignored.
func (ab *arbiter) onTrial(v *verified.View, i member.Index, maxAge time.Duration) bool {
	for _, c := range v.Order.Components {
		h, at, ok := ab.Health.NewestOrAwaited(i, c.Name)
		if ok && isBetweenReleases(&h.Health) && !h.Leaving && time.Since(at) <= maxAge {
			return true
		}
	}
	return false
}
