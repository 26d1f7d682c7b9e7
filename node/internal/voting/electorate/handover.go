package electorate

import (
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// A hand-over lasts while a voter is shutting down and has resigned its seat. Members that are online
// take the seats of all voters that have resigned or do not respond, because the remaining voters
// may have no quorum for a change later. If there is no such member, the seats are given up, but
// only while a base station remains a voter. The swarm adds voters again when members come online.

// HandingOver reports whether a hand-over is in progress. A lower feature level allows too few
// changes for hand-overs.
func (s *Snapshot) HandingOver() bool {
	return s.State.Level >= feature.VoterHandOver && len(s.State.Electorate.Voters) > 1 && !s.Fixed() &&
		slices.ContainsFunc(s.State.Electorate.Voters, func(v order.Voter) bool { return s.Members[v.Member].Resigned })
}

// staying reports whether a voter responds and has not resigned.
func (s *Snapshot) staying(v order.Voter) bool {
	at := s.Members[v.Member]
	return !at.Resigned && at.Unreachable == 0 && !s.revoked(v)
}

// Successors returns the voters that can lead once the leader gives up its own seat, best first.
func (s *Snapshot) Successors() []order.Voter {
	staying := slices.DeleteFunc(slices.Clone(s.State.Electorate.Voters), func(v order.Voter) bool { return !s.staying(v) || v.Member == s.Self })
	slices.SortStableFunc(staying, func(a, b order.Voter) int { return s.compare(s.Roster.At(a.Member), s.Roster.At(b.Member)) })
	return staying
}

// Shortlist returns the best candidates for the seats in a hand-over, at most n.
func (s *Snapshot) Shortlist(n int) []*member.Member {
	all := s.candidates(&s.State.Electorate.Voters[0].Member, becauseLeaving, 0)
	return all[:min(len(all), n)]
}

// departureOrder returns the voters in the order in which a hand-over takes their seats. Voters that
// do not respond come first, so that the others always form a quorum. The leader comes last, because
// its replica stops when it loses its seat.
func (s *Snapshot) departureOrder() []order.Voter {
	place := func(v order.Voter) int {
		switch at := s.Members[v.Member]; {
		case at.Unreachable > 0:
			return 0
		case v.Member == s.Self:
			return 3
		case !at.Resigned:
			return 1
		}
		return 2
	}
	return slices.SortedStableFunc(slices.Values(s.State.Electorate.Voters), func(a, b order.Voter) int { return place(a) - place(b) })
}

// checkShrink returns an error unless the voter may be removed without a replacement.
func (s *Snapshot) checkShrink(remove member.Index) error {
	if !s.HandingOver() {
		return errors.New("a voter is removed only if another member replaces it")
	}
	seats, base, staying, leaves := s.State.Electorate.Voters, false, 0, false
	for _, v := range seats {
		switch {
		case !s.staying(v) || s.Roster.At(v.Member).Role == member.Operator: // a base station must not depend on a laptop
			leaves = leaves || v.Member == remove
		default:
			staying++
			base = base || s.Roster.At(v.Member).Role == member.Base
		}
	}
	switch {
	case !leaves:
		return fmt.Errorf("member %d is not a voter that is shutting down or unreachable", remove)
	case !base:
		return errors.New("a seat is given up only while a base station remains a voter")
	case len(seats) > InitialVoters && staying >= order.Quorum(len(seats)): // the swarm would not grow to this size again
		return errors.New("the other voters keep their quorum")
	}
	return nil
}

// yieldsToBase reports whether the voter is the one whose seat a base station may take. That is the
// robot with the lowest rank, so that the leader cannot choose.
func (s *Snapshot) yieldsToBase(i member.Index) bool {
	if s.State.Level < feature.BaseStationSeat || s.rolloutActive() || len(s.State.Electorate.Voters) < InitialVoters {
		return false
	}
	m := s.Roster.At(i)
	return m.Role == member.Robot && !slices.ContainsFunc(s.State.Electorate.Voters, func(v order.Voter) bool {
		return !s.staying(v) || s.compare(s.Roster.At(v.Member), m) > 0
	})
}
