package voter

import (
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/update"
)

// Robots that vote switch one at a time, or the swarm would lose its quorum to an
// update. A rollout opens no batch with two of them, but a batch is not the only way:
// a voter that was off catches up, and all go back when the operator says so. So a
// voter needs more than the one acknowledgement of other robots. It needs those of a
// quorum, and a voter gives its own to one other at a time. Any two quorums have an
// honest voter in common, so that no two voters have their turn at once, whoever leads,
// and though some lie.
//
// Going back from a trial that failed asks nobody.

// lockedFor is for how long a voter's turn lasts if nothing is heard of its end: longer
// than a trial and its way back. One that is gone for good loses its seat before that,
// and its turn with it.
const lockedFor = update.DefaultHealthyDeadline + 5*time.Minute

// LockedBy begins the reason of a voter that another has its turn.
const LockedBy = "waiting: deciding robot "

// A turn is one component of a voter that this one has let switch.
type lockHolder struct {
	robot     member.Index
	component string
}

// voterLock are those that this voter has given. They are not kept over a restart: then
// the others of the quorum remember, and reports say who is on trial.
type voterLock struct {
	mu      sync.Mutex // guards given
	granted map[lockHolder]lockGrant
}

type lockGrant struct {
	at       time.Time
	sequence uint64 // of the robot's last report before it asked
}

// grant notes that t has its turn now.
func (s *voterLock) grant(t lockHolder, sequence uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.granted[t] = lockGrant{time.Now(), sequence}
}

// others are the robots but me whose turn is not over.
func (s *voterLock) others(me member.Index) map[member.Index]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[member.Index]bool{}
	for t, g := range s.granted {
		switch {
		case time.Since(g.at) > lockedFor:
			delete(s.granted, t)
		case t.robot != me:
			out[t.robot] = true
		}
	}
	return out
}

// heard ends a turn when its robot says that it is at rest, or that it is switched off.
func (s *voterLock) heard(h *member.Health) {
	if switches(h) && !h.Leaving {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	t := lockHolder{h.Robot, h.Component}
	if g, has := s.granted[t]; has && h.Sequence > g.sequence {
		delete(s.granted, t)
	}
}

// switches reports whether a robot asks to switch, or is between two releases.
func switches(h *member.Health) bool { return h.Phase == member.Armed || between(h) }

// between reports whether a robot is between two releases.
func between(h *member.Health) bool {
	return h.Phase == member.Trial || h.Phase == member.Reverting
}

// NeedsLock reports whether the robot that asks is a voter among others, and has
// something that would be interrupted.
func NeedsLock(v *verified.View, robot member.Index, empty bool) bool {
	return len(v.Electorate.Voters) > 1 && v.Electorate.Has(robot) && !empty && !planted.Is("voters-together")
}

// grantLock gives a voter its turn if no other has it, by what this one has granted and
// by what it has heard; else it says who has. A robot that does not vote needs none.
func (ab *arbiter) grantLock(v *verified.View, a *order.Armed) string {
	if !NeedsLock(v, a.Robot, a.Empty) {
		return ""
	}
	given := ab.voterLock.others(a.Robot)
	for _, seat := range v.Electorate.Voters {
		if seat.Member != a.Robot && (given[seat.Member] || ab.onTrial(v, seat.Member, lockedFor)) {
			return LockedBy + v.NameOf(seat.Member) + " is updating"
		}
	}
	ab.voterLock.grant(lockHolder{a.Robot, a.Component}, a.Sequence)
	return ""
}

// onTrial reports whether a member's last word, of so lately, was that it is between two
// releases.
func (ab *arbiter) onTrial(v *verified.View, i member.Index, lately time.Duration) bool {
	for _, c := range v.Order.Components {
		h, at, ok := ab.Health.Newest(i, c.Name)
		if ok && between(&h.Health) && !h.Leaving && time.Since(at) <= lately {
			return true
		}
	}
	return false
}
