// Package electorate decides changes to the set of voters: which voter to replace, which member to
// add, and whether a voter endorses a proposed change. It does no I/O; package node sends the
// requests.
//
// A change has these steps:
//
//	probe      each voter periodically checks that the other voters' replicas are running (Liveness)
//	decide     the leader selects the voter to remove and the member to add
//	invite     that member starts a non-voting replica
//	prepare    raft brings the replica up to date (consensus.PrepareVoter)
//	endorse    a quorum of voters sign the change, each based on its own observations
//	propose    the change is committed, and raft removes the old voter
//
// Every step is idempotent. A new leader restarts at the first step, reaches the same decision, and
// passes quickly through the completed steps.
//
// The leader is not trusted. A voter is removed only if a quorum of voters cannot reach it
// themselves, have received its resignation, or find it revoked in the roster; only a base station
// may take the seat of a robot that responds, unless that robot has two seats. Candidates are ranked by a hash that changes with each
// voter set, so a compromised leader cannot add its accomplices. CheckChange lets the leader skip at
// most two candidates. The leader uses that freedom to prefer members that are usually online, so
// the voters need not agree on their observations.
//
// Voters that the operator has chosen (policy.Policy.FixedVoters) keep their seats. Only a revoked
// voter is replaced, and a voter that lost its log is added again.
//
// A relayed member is never a candidate. A voter that becomes relayed keeps voting through its
// relays, but responds to probes as if its replica were not running. Voters of any build therefore
// replace it after the usual timeout, without having to trust gossip.
package electorate

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
)

// InitialVoters is the number of voters that a generation starts with. Four voters tolerate one
// malicious voter, and five would tolerate no more.
const InitialVoters = 4

const (
	// cleanShutdownFactor multiplies the timeout for a voter that announced its shutdown. A robot
	// that was switched off deliberately is usually switched on again.
	cleanShutdownFactor = 6
	// maxSkipped is how many higher-ranked candidates the leader may skip although the endorsing
	// voter finds them reachable and ready. Links differ, so the leader may have better
	// information.
	maxSkipped = 2
	// maxCandidateQueries limits how many higher-ranked candidates a voter queries.
	maxCandidateQueries = 8
	// reservedChanges is how many of the consensus.ChainLimit changes are reserved for voters that
	// are revoked or have lost their log.
	reservedChanges = 32
)

var errFixed = errors.New("the operator has chosen the voters")

// A Cause is the reason for a change of voters. Lower values are more urgent.
type Cause uint8

const (
	becauseRevoked  Cause = 1 // the voter's key is revoked
	becauseLost     Cause = 2 // the voter reports that it has lost its log
	becauseLeaving  Cause = 3 // the voter has resigned, or is unreachable during a hand-over
	becauseDead     Cause = 4 // the voter is unreachable
	becauseTooFew   Cause = 5 // there are only one or two voters, so none may fail
	becauseOperator Cause = 6 // the voter is an operator's node, and a robot can take over
	becauseFew      Cause = 7 // there are fewer than InitialVoters voters
	becauseBase     Cause = 8 // the voter is a robot, and a base station can take over
	becauseShared   Cause = 9 // another computer of the same robot is a voter
)

func (c Cause) String() string {
	switch c {
	case becauseRevoked:
		return "revoked"
	case becauseLost:
		return "the voter's Raft log was lost"
	case becauseLeaving:
		return "a voter is shutting down"
	case becauseBase:
		return "a base station is online more often than a robot"
	case becauseShared:
		return "another computer of the same robot is a voter"
	case becauseDead:
		return "the voter was unreachable for too long"
	case becauseTooFew, becauseFew:
		return fmt.Sprintf("the swarm has fewer than %d voters", InitialVoters)
	case becauseOperator:
		return "a robot replaces the operator's node as a voter"
	}
	return fmt.Sprintf("cause %d", uint8(c))
}

// Timeouts holds the timeouts for replacing voters.
type Timeouts struct {
	DeadAfter time.Duration // how long a voter must be unreachable to be replaced
	MinUptime time.Duration // how long a candidate must have been online
}

// Status is what one voter knows about a member. It is zero for a member that was never seen.
type Status struct {
	Unreachable time.Duration // time since its replica last responded; voters only
	LogLost     bool          // it reports that it has lost its log
	Resigned    bool          // it has reported to this voter that it is shutting down
	Left        bool          // it announced its shutdown through gossip
	Uptime      time.Duration // how long gossip has reported it alive; 0 if it is not alive
	Relayed     bool          // it is online through relays
}

// Snapshot is the input from which one voter evaluates a change of voters. Its methods are pure.
type Snapshot struct {
	State    *rollout.State
	Roster   *member.Roster // the roster that State refers to
	Newest   *member.Roster // the newest roster that this node has verified; may equal Roster
	Members  map[member.Index]Status
	Timeouts Timeouts
	Excluded map[member.Index]bool // members that recently failed to become voters
	Changes  int                   // how many more changes this generation allows
	Self     member.Index          // the voter that has this knowledge
	// Online holds the values of Attendance.Online. If it is nil, the best-ranked candidate is chosen.
	Online map[member.Index]time.Duration
}

// Change is one change of the voter set, with its cause.
type Change struct {
	remove *member.Index // nil adds a voter without removing one
	Add    *order.Voter  // nil removes a voter without adding one
	why    Cause
}

// SetVoters returns the decision that applies the change.
func (c *Change) SetVoters() *rollout.SetVoters {
	return &rollout.SetVoters{Remove: c.remove, Add: c.Add}
}

// Subject returns the member that the change adds, or else the member that it removes.
func (c *Change) Subject() member.Index {
	if c.Add != nil {
		return c.Add.Member
	}
	return *c.remove
}

// Removes reports whether the change takes the seat of member i.
func (c *Change) Removes(i member.Index) bool { return c.remove != nil && *c.remove == i }

// Decide returns the change that the leader should make now, if any. A change affects one seat.
// Only a hand-over reduces the number of voters.
func (s *Snapshot) Decide() (Change, bool) {
	type wish struct {
		remove *member.Index
		why    Cause
	}
	var wishes []wish
	if why, err := s.cause(nil); err == nil {
		wishes = append(wishes, wish{nil, why})
	}
	for _, v := range s.departureOrder() {
		if why, err := s.cause(&v.Member); err == nil {
			wishes = append(wishes, wish{&v.Member, why})
		}
	}
	slices.SortStableFunc(wishes, func(a, b wish) int { return int(a.why) - int(b.why) })
	for _, w := range wishes {
		if s.Changes <= reservedChanges && w.why > becauseLost {
			continue
		}
		takers := s.candidates(w.remove, w.why, s.minUptime(w.why))
		if w.remove == nil && len(s.State.Electorate.Voters) == 1 && len(takers) < 2 {
			continue // two voters tolerate no failure, so a single voter is more available
		}
		if len(takers) > 0 {
			m := s.mostOnline(takers, w.remove)
			if m.Role == member.Operator && !s.State.Electorate.Has(m.Index) && s.robotEligibleSoon(w.remove, w.why) {
				continue // wait for the robot, because a laptop is often offline
			}
			if m.Role == member.Operator && w.why == becauseDead && s.Members[*w.remove].Relayed {
				continue // the relayed voter still votes, and is online more often than a laptop
			}
			in := s.voter(m)
			return Change{w.remove, &in, w.why}, true
		}
	}
	for _, v := range s.departureOrder() {
		if s.Changes > reservedChanges && s.checkShrink(v.Member) == nil {
			return Change{&v.Member, nil, becauseLeaving}, true
		}
	}
	return Change{}, false
}

// minUptime returns how long a candidate must have been online. A hand-over cannot wait, and the
// next shift may have just started.
func (s *Snapshot) minUptime(why Cause) time.Duration {
	if why == becauseLeaving {
		return 0
	}
	return s.Timeouts.MinUptime
}

// mostOnline returns the member that is online most often among the candidates that the voters would
// endorse. A member that is always online keeps its seat, so such members collect the seats over time.
func (s *Snapshot) mostOnline(candidates []*member.Member, remove *member.Index) *member.Member {
	best := candidates[0]
	if remove != nil && best.Index == *remove {
		return best // it has lost its log
	}
	for _, m := range candidates[:min(len(candidates), maxSkipped+1)] {
		if m.Role == best.Role && s.Online[m.Index] > s.Online[best.Index] {
			best = m
		}
	}
	return best
}

// robotEligibleSoon reports whether an online robot will become a candidate once it has been online
// long enough.
func (s *Snapshot) robotEligibleSoon(remove *member.Index, why Cause) bool {
	soon := s.candidates(remove, why, 0)
	return len(soon) > 0 && soon[0].Role != member.Operator
}

// cause returns the reason for a change of the voter set. The parameter remove is the voter to
// replace, or nil if a voter is only added. If the change is not allowed now, the error explains
// why.
func (s *Snapshot) cause(remove *member.Index) (Cause, error) {
	seats := s.State.Electorate.Voters
	if remove == nil {
		switch {
		case s.Fixed():
			return 0, errFixed
		case len(seats) >= InitialVoters:
			return 0, fmt.Errorf("the swarm already has %d voters", len(seats))
		case s.rolloutActive() && s.State.Level < feature.VoterHandOver: // no hand-over has reduced the voters
			return 0, fmt.Errorf("no voter is added until rollout %d has ended", s.State.Rollout.ID)
		case len(seats) < 3:
			return becauseTooFew, nil
		}
		return becauseFew, nil
	}
	i := slices.IndexFunc(seats, func(v order.Voter) bool { return v.Member == *remove })
	if i < 0 {
		return 0, fmt.Errorf("member %d is not a voter", *remove)
	}
	at := s.Members[*remove]
	timeout := s.Timeouts.DeadAfter
	if m := s.Roster.At(*remove); at.Left && (m == nil || m.Role != member.Operator) { // a laptop that shut down is not expected back soon
		timeout *= cleanShutdownFactor
	}
	switch {
	case s.revoked(seats[i]):
		return becauseRevoked, nil
	case at.LogLost:
		return becauseLost, nil
	case s.Fixed():
		return 0, errFixed
	case s.HandingOver() && !s.staying(seats[i]):
		return becauseLeaving, nil
	case at.Unreachable >= timeout:
		return becauseDead, nil
	case !s.rolloutActive() && s.votesFor(*remove, func(v member.Index) bool { return v < *remove }):
		return becauseShared, nil
	case s.yieldsToBase(*remove):
		return becauseBase, nil
	case s.Roster.Members[*remove].Role != member.Operator:
		return 0, fmt.Errorf("member %d responded %s ago, and a voter is replaced only after %s", *remove, at.Unreachable.Round(time.Second), timeout)
	case s.rolloutActive():
		return 0, fmt.Errorf("member %d remains a voter until rollout %d has ended", *remove, s.State.Rollout.ID)
	}
	return becauseOperator, nil
}

// Fixed reports whether the operator has chosen the voters. The newer roster counts, because the
// choice takes effect before the voters have recorded it.
func (s *Snapshot) Fixed() bool {
	if s.Roster.Epoch > s.Newest.Epoch {
		return policy.Of(s.Roster).FixedVoters
	}
	return policy.Of(s.Newest).FixedVoters
}

// votesFor reports whether a computer of the same robot as member i is among the voters that counts selects.
func (s *Snapshot) votesFor(i member.Index, counts func(member.Index) bool) bool {
	m := s.Newest.At(i)
	return s.State.Level >= feature.SeveralComputers && m != nil && slices.ContainsFunc(s.State.Electorate.Voters, func(v order.Voter) bool {
		other := s.Newest.At(v.Member)
		return counts(v.Member) && other != nil && other.Robot() == m.Robot()
	})
}

// rolloutActive reports whether a rollout is in progress.
func (s *Snapshot) rolloutActive() bool {
	return s.State.Rollout != nil && !s.State.Rollout.Status.Final()
}

// revoked reports whether the voter's key is revoked or replaced in s.Roster or in s.Newest.
func (s *Snapshot) revoked(v order.Voter) bool {
	for _, r := range []*member.Roster{s.Roster, s.Newest} {
		if m := r.At(v.Member); m == nil || m.Key != v.Key {
			return true
		}
	}
	return false
}

// voter returns the entry that m would have in the next voter set. The entry's Raft server ID
// consists of m's name and the next version of the voter set, so that the new replica cannot be
// mistaken for an earlier replica. If a current voter already has that ID, the new ID gets a
// suffix. This can happen because a new generation keeps the voters but resets the version.
func (s *Snapshot) voter(m *member.Member) order.Voter {
	e := &s.State.Electorate
	id := fmt.Sprintf("%s-v%d", m.ID, e.Version+1)
	for slices.ContainsFunc(e.Voters, func(v order.Voter) bool { return v.Server == id }) {
		id += "b"
	}
	return order.Voter{Member: m.Index, Key: m.Key, Server: id}
}

// candidates returns the eligible members for the seat that have been online for minUptime, best
// first.
func (s *Snapshot) candidates(remove *member.Index, why Cause, minUptime time.Duration) []*member.Member {
	var out []*member.Member
	for i := range s.Roster.Members {
		m := &s.Roster.Members[i]
		up, least := s.Members[m.Index].Uptime, minUptime
		if why == becauseLost && m.Index == *remove {
			least = 1 // it has been online all along, so any uptime is enough
		}
		if up >= least && up > 0 && !s.Members[m.Index].Relayed && !s.Excluded[m.Index] && s.checkEligible(s.voter(m), remove, why) == nil {
			out = append(out, m)
		}
	}
	slices.SortStableFunc(out, func(a, b *member.Member) int {
		switch {
		case why == becauseLost && a.Index == *remove:
			return -1 // prefer the member that held the seat
		case why == becauseLost && b.Index == *remove:
			return 1
		}
		return s.compare(a, b)
	})
	return out
}

// compare orders candidates by preference: base stations, then robots, then operators' nodes. Ties
// are broken by a hash that changes with each voter set.
func (s *Snapshot) compare(a, b *member.Member) int {
	class := func(m *member.Member) int {
		switch m.Role {
		case member.Base:
			return 0
		case member.Operator:
			return 2
		}
		return 1
	}
	if d := class(a) - class(b); d != 0 {
		return d
	}
	ra, rb := s.rank(a), s.rank(b)
	return bytes.Compare(ra[:], rb[:])
}

func (s *Snapshot) rank(m *member.Member) manifest.Digest {
	body := canonical.Encode([]any{s.State.Swarm, s.State.Generation, s.State.Electorate.Version, m.Key})
	return manifest.Sum(append([]byte("starling/seat/1\x00"), body...))
}

// A BootstrapWait describes why a swarm has not bootstrapped yet.
type BootstrapWait struct {
	Text string
	// Enough reports that enough robots have joined. Relayed reports that too many of them are relayed.
	Enough, Relayed bool
}
