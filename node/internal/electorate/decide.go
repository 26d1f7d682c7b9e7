// Package electorate judges who votes: which seat is to be given away, to whom, and whether a
// voter endorses that. It does no I/O, and package node asks around for it.
//
// A seat changes hands like this:
//
//	ask        each voter asks each other again and again whether its seat is there (Liveness)
//	decide     the leader finds a seat to give away, and who is to have it
//	invite     that member starts a replica without a vote
//	prepare    raft brings it up to date (consensus.PrepareVoter)
//	endorse    a quorum of the voters sign, each by what it saw itself
//	propose    the decision; then raft lets go of the old seat
//
// Every step may be repeated, and the next leader begins again at the first: it
// decides the same, and what is done already takes no time.
//
// A leader is not believed. A seat goes away only by the word of a quorum who do not
// hear it themselves, or read in the roster that it is revoked. Who gets it follows
// from a hash that changes with each electorate, so that a captured leader cannot
// call its friends in: Objection lets it pass over two members, not more.
package electorate

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

// FoundingVoters is how many voters a generation starts with: 4 tolerate a
// hostile one, and a fifth would not tolerate more.
const FoundingVoters = 4

const (
	// goodbyeFactor is how much longer a leader waits for a voter that said goodbye: it
	// was switched off by somebody, who will mostly switch it on again.
	goodbyeFactor = 6
	// maxPassed is how many members that come first, are within a voter's reach and
	// ready may be passed over: links differ, so a leader may know better.
	maxPassed = 2
	// maxAsked bounds whom a voter asks about that.
	maxAsked = 8
	// spareChanges of consensus.MaxChain are kept for seats that are revoked or lost.
	spareChanges = 32
)

// A cause is why a seat changes hands; the lower the more urgent.
type Cause uint8

const (
	becauseRevoked  Cause = 1 // its key counts for nothing any more
	becauseLost     Cause = 2 // it says itself that its log is gone
	becauseDead     Cause = 3 // nobody hears it
	becauseTooFew   Cause = 4 // one or two voters: none may fail
	becauseOperator Cause = 5 // the operator's node, and a robot can take over
	becauseFew      Cause = 6 // fewer than FoundingVoters
)

func (c Cause) String() string {
	switch c {
	case becauseRevoked:
		return "revoked"
	case becauseLost:
		return "the log of the seat is gone"
	case becauseDead:
		return "not heard for too long"
	case becauseTooFew, becauseFew:
		return fmt.Sprintf("fewer than %d deciding robots", FoundingVoters)
	case becauseOperator:
		return "a robot takes over from the operator's node"
	}
	return fmt.Sprintf("cause %d", uint8(c))
}

// Patience are how patient voters are.
type Patience struct {
	Dead time.Duration // a seat not heard for so long may be given to another
	Up   time.Duration // who takes one has been there for so long
}

// Status is what one voter knows of a member; zero of one never heard.
type Status struct {
	Unheard time.Duration // since its seat last answered; seats only
	Lost    bool          // it says that the log of its seat is gone
	Left    bool          // it said goodbye, as gossip has it
	Up      time.Duration // since when gossip holds it alive; 0 is not
}

// Snapshot is what one voter judges a change of seats by. Its methods are pure.
type Snapshot struct {
	State    *rollout.State
	Roster   *member.Roster // that state names
	Newest   *member.Roster // that this node has verified; may be the same
	Members  map[member.Index]Status
	Patience Patience
	Shunned  map[member.Index]bool // could not take a seat lately
	Changes  int                   // how many more this generation can take
}

// Change is one change of seats, and why.
type Change struct {
	remove *member.Index // nil adds a seat
	Add    order.Voter
	why    Cause
}

// SetVoters is the decision that makes it.
func (c *Change) SetVoters() *rollout.SetVoters {
	return &rollout.SetVoters{Remove: c.remove, Add: &c.Add}
}

// Decide is what a leader wants to change now, if anything. One seat changes at a
// time, and their number never falls.
func (s *Snapshot) Decide() (Change, bool) {
	type wish struct {
		remove *member.Index
		why    Cause
	}
	var wishes []wish
	if why, err := s.cause(nil); err == nil {
		wishes = append(wishes, wish{nil, why})
	}
	for _, v := range s.State.Electorate.Voters {
		if why, err := s.cause(&v.Member); err == nil {
			wishes = append(wishes, wish{&v.Member, why})
		}
	}
	slices.SortStableFunc(wishes, func(a, b wish) int { return int(a.why) - int(b.why) })
	for _, w := range wishes {
		if s.Changes <= spareChanges && w.why > becauseLost {
			continue
		}
		takers := s.takers(w.remove, w.why)
		if w.remove == nil && len(s.State.Electorate.Voters) == 1 && len(takers) < 2 {
			continue // of two voters none may fail: one alone is better
		}
		if len(takers) > 0 {
			m := takers[0]
			if m.Role == member.Operator && !s.State.Electorate.Has(m.Index) && s.robotComes(w.remove, w.why) {
				continue // the laptop goes home in the evening, and the robot stays
			}
			return Change{w.remove, s.voter(m), w.why}, true
		}
	}
	return Change{}, false
}

// robotComes reports whether a robot that is on will be among the takers once it has been on for long enough.
func (s *Snapshot) robotComes(remove *member.Index, why Cause) bool {
	t := *s
	t.Patience.Up = 0
	soon := t.takers(remove, why)
	return len(soon) > 0 && soon[0].Role != member.Operator
}

// cause is why the seat of remove may be given away now; of nil, why there should be
// one more. The error says why not.
func (s *Snapshot) cause(remove *member.Index) (Cause, error) {
	seats := s.State.Electorate.Voters
	if remove == nil {
		switch {
		case len(seats) >= FoundingVoters:
			return 0, fmt.Errorf("%d voters are enough", len(seats))
		case s.live():
			return 0, fmt.Errorf("more voters wait until rollout %d has ended", s.State.Rollout.ID)
		case len(seats) < 3:
			return becauseTooFew, nil
		}
		return becauseFew, nil
	}
	i := slices.IndexFunc(seats, func(v order.Voter) bool { return v.Member == *remove })
	if i < 0 {
		return 0, fmt.Errorf("member %d has no seat", *remove)
	}
	at := s.Members[*remove]
	patience := s.Patience.Dead
	if m := s.Roster.At(*remove); at.Left && (m == nil || m.Role != member.Operator) { // a laptop has gone home
		patience *= goodbyeFactor
	}
	switch {
	case s.revoked(seats[i]):
		return becauseRevoked, nil
	case at.Lost:
		return becauseLost, nil
	case at.Unheard >= patience:
		return becauseDead, nil
	case s.Roster.Members[*remove].Role != member.Operator:
		return 0, fmt.Errorf("the seat of member %d answered %s ago, a voter is given up after %s", *remove, at.Unheard.Round(time.Second), patience)
	case s.live():
		return 0, fmt.Errorf("member %d keeps its seat until rollout %d has ended", *remove, s.State.Rollout.ID)
	}
	return becauseOperator, nil
}

// live reports whether a rollout is under way.
func (s *Snapshot) live() bool { return s.State.Rollout != nil && !s.State.Rollout.Status.Final() }

// revoked reports whether a roster says that the seat's key counts for nothing.
func (s *Snapshot) revoked(v order.Voter) bool {
	for _, r := range []*member.Roster{s.Roster, s.Newest} {
		if m := r.At(v.Member); m == nil || m.Key != v.Key {
			return true
		}
	}
	return false
}

// voter is the seat that m would have in the next electorate. The server id is new
// each time, so that no seat ever answers for an earlier one. Seats outlast a renewal and
// versions do not, so a computer that had this name before may sit under that very id.
func (s *Snapshot) voter(m *member.Member) order.Voter {
	e := &s.State.Electorate
	id := fmt.Sprintf("%s-v%d", m.ID, e.Version+1)
	for slices.ContainsFunc(e.Voters, func(v order.Voter) bool { return v.Server == id }) {
		id += "b"
	}
	return order.Voter{Member: m.Index, Key: m.Key, Server: id}
}

// takers are the members that may take the seat and are up to it, best first.
func (s *Snapshot) takers(remove *member.Index, why Cause) []*member.Member {
	var out []*member.Member
	for i := range s.Roster.Members {
		m := &s.Roster.Members[i]
		up, least := s.Members[m.Index].Up, s.Patience.Up
		if why == becauseLost && m.Index == *remove {
			least = 1 // it was there all the time
		}
		if up >= least && up > 0 && !s.Shunned[m.Index] && s.unfit(s.voter(m), remove, why) == nil {
			out = append(out, m)
		}
	}
	slices.SortStableFunc(out, func(a, b *member.Member) int {
		switch {
		case why == becauseLost && a.Index == *remove:
			return -1 // back to its own seat
		case why == becauseLost && b.Index == *remove:
			return 1
		}
		return s.compare(a, b)
	})
	return out
}

// compare orders members by who should rather have a seat: base nodes, robots, the
// operator's node, and among equals by a hash that is another with each electorate.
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
