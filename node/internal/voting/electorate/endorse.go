package electorate

import (
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

// checkEligible returns an error if the candidate, given as "in", is not allowed to become a voter.
// The parameter remove is the voter that the candidate would replace, or nil if a voter is only
// added. checkEligible does not consider whether the candidate is available.
func (s *Snapshot) checkEligible(in order.Voter, remove *member.Index, why Cause) error {
	m, n := s.Roster.At(in.Member), s.Newest.At(in.Member)
	switch {
	case m == nil || n == nil || m.Key != in.Key || n.Key != in.Key:
		return fmt.Errorf("member %d is not in the member list, or has a different key", in.Member)
	case why == becauseLost && *remove != in.Member && s.Fixed():
		return errFixed
	case (m.NoVote || n.NoVote) && !(m.Role == member.Operator && s.State.Electorate.Has(in.Member)): // an operator has chosen that laptop
		return fmt.Errorf("the member list does not allow %s to be a voter", m.ID)
	case in != s.voter(m):
		return fmt.Errorf("the Raft server ID of %s must be %q, not %q", m.ID, s.voter(m).Server, in.Server)
	case !s.State.Electorate.Has(in.Member) && s.votesFor(in.Member, func(v member.Index) bool { return remove == nil || v != *remove }):
		return fmt.Errorf("another computer of the same robot as %s is a voter", m.ID)
	case why == becauseBase && m.Role != member.Base:
		return fmt.Errorf("member %d responded, and only a base station may take its seat", *remove)
	case m.Role == member.Operator && !s.operatorEligible(in.Member, remove, why):
		return fmt.Errorf("%s is the operator's node, and robots are available as voters", m.ID)
	}
	if s.State.Electorate.Has(in.Member) && (why != becauseLost || *remove != in.Member) {
		return fmt.Errorf("%s is already a voter", m.ID)
	}
	return (&rollout.SetVoters{Remove: remove, Add: &in}).Endorsable(s.State)
}

// operatorEligible reports whether an operator's node, given as "in", may become a voter. Such a
// node is usually a laptop and often offline. It may therefore be added only if the quorum size
// stays the same. It may replace another voter only if fewer than InitialVoters robots would remain
// as voters, and never in a hand-over or if that voter is being replaced merely for being an
// operator's node.
func (s *Snapshot) operatorEligible(in member.Index, remove *member.Index, why Cause) bool {
	seats := s.State.Electorate.Voters
	switch {
	case remove == nil:
		return order.Quorum(len(seats)+1) == order.Quorum(len(seats))
	case why == becauseOperator, why == becauseLeaving, why == becauseShared:
		return false
	case *remove == in:
		return true
	}
	others := lists.Count(seats, func(v order.Voter) bool {
		m := s.Roster.At(v.Member)
		return v.Member != *remove && m != nil && m.Role != member.Operator
	})
	return others < InitialVoters
}

// CheckChange returns nil if this voter endorses the change, and otherwise an error that explains
// why not. The map answers holds fresh responses from the proposed voter and from the members that
// BetterCandidates returns.
func (s *Snapshot) CheckChange(c *rollout.SetVoters, answers map[member.Index]Response) error {
	why, err := s.checkCause(c)
	if err != nil {
		return err
	}
	if c.Add != nil {
		if err := s.checkEligible(*c.Add, c.Remove, why); err != nil {
			return err
		}
		if a := answers[c.Add.Member]; a.Server != c.Add.Server {
			return fmt.Errorf("member %d does not respond to this voter with Raft server ID %q", c.Add.Member, c.Add.Server)
		}
	}
	var passed []member.ID
	for _, m := range s.BetterCandidates(c) {
		if answers[m.Index].Ready {
			passed = append(passed, m.ID)
		}
	}
	if len(passed) > maxSkipped {
		return fmt.Errorf("members %v are ready and are better candidates for the seat", passed)
	}
	return nil
}

// checkCause returns the cause of a proposed change, or an error if the change has none.
func (s *Snapshot) checkCause(c *rollout.SetVoters) (Cause, error) {
	switch {
	case c.Add != nil:
		return s.cause(c.Remove)
	case c.Remove == nil:
		return 0, errors.New("the change is empty")
	}
	return becauseLeaving, s.checkShrink(*c.Remove)
}

// BetterCandidates returns at most maxCandidateQueries candidates that rank above the proposed
// voter, best first. These candidates must have been online for twice the usual minimum uptime,
// because each voter sees a member come online at a different time. In a hand-over, a sixth of the
// usual minimum is enough. If the change adds no voter, every candidate is better.
//
// Online status comes from gossip. If gossip falsely reports a member as dead, the leader can
// choose a lower-ranked candidate, but only among the members that the roster allows to vote.
func (s *Snapshot) BetterCandidates(c *rollout.SetVoters) []*member.Member {
	why, err := s.checkCause(c)
	if err != nil || (why == becauseLost && *c.Remove == c.Add.Member) {
		return nil
	}
	all := s.candidates(c.Remove, why, max(2*s.minUptime(why), s.Timeouts.MinUptime/6))
	if c.Add != nil {
		in := s.Roster.At(c.Add.Member)
		all = slices.DeleteFunc(all, func(m *member.Member) bool { return in == nil || m.Index == in.Index || s.compare(m, in) >= 0 })
	}
	return all[:min(len(all), maxCandidateQueries)]
}

// Describe returns a human-readable description of a change.
func (s *Snapshot) Describe(c *Change) string {
	if c.Add == nil {
		return fmt.Sprintf("%s is no longer a voter: %s, and no member can take the seat", s.Roster.Members[*c.remove].ID, c.why)
	}
	in := s.Roster.Members[c.Add.Member].ID
	if c.remove == nil {
		return fmt.Sprintf("%s becomes a voter: %s", in, c.why)
	}
	name := fmt.Sprintf("#%d", *c.remove)
	if int(*c.remove) < len(s.Roster.Members) {
		name = string(s.Roster.Members[*c.remove].ID)
	}
	if c.why == becauseDead && s.Members[*c.remove].Relayed {
		return fmt.Sprintf("%s replaces %s as a voter: the voter is online only through relays", in, name)
	}
	return fmt.Sprintf("%s replaces %s as a voter: %s", in, name, c.why)
}
