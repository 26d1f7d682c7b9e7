package electorate

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

func (s *Snapshot) resign(voters ...member.Index) {
	for _, i := range voters {
		s.set(i, func(b *Status) { b.Resigned = true })
	}
}

func (s *Snapshot) asBase(i member.Index) { s.Roster.Members[i].Role = member.Base }

// shiftField is like field, at the feature level of hand-overs.
func shiftField(n, seats int) *Snapshot {
	s := field(n, seats)
	s.State.Level = rollout.IntermittentLevel
	return s
}

// allReady returns the responses of a swarm in which every member is ready for the change.
func (s *Snapshot) allReady(c *rollout.SetVoters) map[member.Index]Response {
	answers := map[member.Index]Response{}
	for i := range s.Members {
		answers[i] = Response{Ready: true}
	}
	if c.Add != nil {
		answers[c.Add.Member] = Response{Server: c.Add.Server, Ready: true}
	}
	return answers
}

// settle makes changes until the leader wants no more. It lists them as "-3" for a removal, "+" for
// an addition, and "3>" for a replacement. Member 0 is the leader.
func (s *Snapshot) settle(t *testing.T) (changes []string) {
	for c, ok := s.Decide(); ok; c, ok = s.Decide() {
		require.Less(t, len(changes), 10, "the changes do not end: %v", changes)
		require.NoError(t, s.CheckChange(c.SetVoters(), s.allReady(c.SetVoters())))
		require.NoError(t, c.SetVoters().Endorsable(s.State))
		require.NotEmpty(t, s.Describe(&c))
		for _, v := range s.Successors() {
			require.False(t, s.Members[v.Member].Resigned)
		}
		e := &s.State.Electorate
		e.Version++
		e.Voters = slices.DeleteFunc(e.Voters, func(v order.Voter) bool { return c.Removes(v.Member) })
		switch {
		case c.Add == nil:
			changes = append(changes, fmt.Sprint("-", *c.remove))
		case c.remove == nil:
			changes = append(changes, "+")
		default:
			changes = append(changes, fmt.Sprint(*c.remove, ">"))
		}
		if c.Add != nil {
			e.Voters = append(e.Voters, *c.Add)
		}
		if c.remove != nil {
			s.Members[*c.remove] = Status{}
		}
	}
	return changes
}

func TestHandOver(t *testing.T) {
	silent := func(b *Status) { b.Unreachable, b.Uptime = time.Second, 0 }
	for _, c := range []struct {
		name     string
		n, seats int
		change   func(s *Snapshot)
		want     []string
	}{
		{"the leader goes last", 8, 4, func(s *Snapshot) { s.resign(0, 1, 2, 3) }, []string{"1>", "2>", "3>", "0>"}},
		{"the next shift has just started", 5, 4, func(s *Snapshot) { s.resign(2); s.Members[4] = Status{Uptime: 1} }, []string{"2>"}},
		{"a voter without power goes first", 6, 4, func(s *Snapshot) { s.resign(1); s.set(3, silent) }, []string{"3>", "1>"}},
		{"it keeps its seat outside a hand-over", 6, 4, func(s *Snapshot) { s.set(3, silent) }, nil},
		{"only the base stays", 4, 4, func(s *Snapshot) { s.asBase(0); s.resign(1, 2); s.set(3, silent) }, []string{"-3", "-1", "-2"}},
		{"one member takes a seat", 5, 4, func(s *Snapshot) { s.asBase(0); s.resign(1, 2, 3) }, []string{"1>", "-2", "-3"}},
		{"the base does not depend on a laptop", 3, 3, func(s *Snapshot) { s.asBase(0); s.asOperator(2); s.resign(1) }, []string{"-2", "-1"}},
		{"a laptop takes no seat", 5, 4, func(s *Snapshot) { s.asOperator(4); s.resign(1) }, nil},
		{"no base", 4, 4, func(s *Snapshot) { s.resign(1, 2, 3) }, nil},
		{"the base shuts down too", 4, 4, func(s *Snapshot) { s.asBase(0); s.resign(0, 1) }, nil},
		{"seven voters keep their quorum", 7, 7, func(s *Snapshot) { s.asBase(0); s.resign(1) }, nil},
		{"fixed voters", 5, 4, func(s *Snapshot) { s.asBase(0); s.resign(1); s.fix() }, nil},
		{"an older feature level", 5, 4, func(s *Snapshot) { s.asBase(0); s.resign(1); s.State.Level-- }, nil},
		{"the voters grow during a rollout", 6, 1, func(s *Snapshot) { s.asBase(0); s.rolling() }, []string{"+", "+", "+"}},
		{"a base waits for the end of a rollout", 5, 4, func(s *Snapshot) { s.asBase(4); s.rolling() }, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := shiftField(c.n, c.seats)
			c.change(s)
			require.Equal(t, c.want, s.settle(t))
		})
	}
}

func TestBaseTakesTheSeatOfOneParticularRobot(t *testing.T) {
	s := shiftField(6, 4)
	s.asBase(4)
	c, ok := s.Decide()
	require.True(t, ok)
	for i := range member.Index(4) {
		for _, in := range []member.Index{4, 5} {
			add := s.voter(&s.Roster.Members[in])
			d := &rollout.SetVoters{Remove: &i, Add: &add}
			require.Equal(t, c.Removes(i) && in == 4, s.CheckChange(d, s.allReady(d)) == nil, "%d replaces %d", in, i)
		}
	}
	require.Len(t, s.settle(t), 1)
}

// A compromised leader cannot use a hand-over to remove other voters or to choose the new ones.
func TestObjectionInAHandOver(t *testing.T) {
	s := shiftField(12, 4)
	s.asBase(0)
	s.resign(1)
	check := func(remove member.Index, in *member.Member) error {
		d := &rollout.SetVoters{Remove: &remove}
		if in != nil {
			d.Add = new(s.voter(in))
		}
		return s.CheckChange(d, s.allReady(d))
	}
	ranked := s.Shortlist(12)
	require.NoError(t, check(1, ranked[0]))
	require.ErrorContains(t, check(1, ranked[maxSkipped+1]), "better candidates")
	require.ErrorContains(t, check(1, nil), "better candidates")
	require.ErrorContains(t, check(2, ranked[0]), "responded")
	require.ErrorContains(t, check(2, nil), "is not a voter that is shutting down")
}

func TestMembersThatAreUsuallyOnlineArePreferred(t *testing.T) {
	s := shiftField(12, 4)
	s.resign(1)
	ranked := s.Shortlist(12)
	var a Attendance
	observe := func(hours int, online ...*member.Member) member.Index {
		for range hours {
			var list []member.Index
			for _, m := range online {
				list = append(list, m.Index)
			}
			a.Observe(list, time.Hour)
		}
		s.Online = a.Online()
		c, _ := s.Decide()
		other := *s
		other.Online = nil
		require.NoError(t, other.CheckChange(c.SetVoters(), s.allReady(c.SetVoters())), "a voter without these observations")
		return c.Add.Member
	}
	require.Equal(t, ranked[0].Index, observe(8, ranked[1], ranked[5]), "one shift is too short")
	require.Equal(t, ranked[1].Index, observe(100*24, ranked[1], ranked[5]))
	require.Equal(t, ranked[2].Index, observe(14*24, ranked[2], ranked[5]), "old observations fade")
}
