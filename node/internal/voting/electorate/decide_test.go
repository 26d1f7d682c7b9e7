package electorate

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
)

const (
	testDead = 300 * time.Second
	testUp   = 60 * time.Second
)

func testKey(n byte) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, 32)) }

func copyOf(r *member.Roster) *member.Roster {
	next := *r
	next.Members = slices.Clone(r.Members)
	return &next
}

// field returns a snapshot of robots r0 … r(n-1), of which the first seats are voters. All have
// been online for an hour.
func field(n, seats int) *Snapshot {
	r := &member.Roster{Format: 1, Swarm: "field", Epoch: 1}
	s := &Snapshot{
		Roster: r, Newest: r, Members: map[member.Index]Status{}, Timeouts: Timeouts{DeadAfter: testDead, MinUptime: testUp},
		Excluded: map[member.Index]bool{}, Changes: 128,
		State: &rollout.State{Swarm: "field", Generation: 1, Level: 1, Electorate: order.Electorate{Version: 1}},
	}
	for i := range n {
		m := member.Member{Index: member.Index(i), ID: member.ID(fmt.Sprint("r", i)), Key: envelope.KeyOf(testKey(byte(10 + i))), JoinedAt: 1}
		r.Members = append(r.Members, m)
		s.Members[m.Index] = Status{Uptime: time.Hour}
		if i < seats {
			s.State.Electorate.Voters = append(s.State.Electorate.Voters, order.Voter{Member: m.Index, Key: m.Key, Server: string(m.ID)})
		}
	}
	return s
}

// set modifies the status of a member.
func (s *Snapshot) set(i member.Index, f func(*Status)) {
	b := s.Members[i]
	f(&b)
	s.Members[i] = b
}

func (s *Snapshot) dead(i member.Index) {
	s.set(i, func(b *Status) { b.Unreachable, b.Uptime = testDead, 0 })
}

func (s *Snapshot) relayed(i member.Index) {
	s.set(i, func(b *Status) { b.Relayed, b.Uptime = true, time.Hour })
}

// rolling adds a rollout in progress.
func (s *Snapshot) rolling() {
	s.State.Rollout = &rollout.Rollout{ID: 7, Status: order.Running}
}

func (s *Snapshot) revoke(i member.Index) {
	next := copyOf(s.Roster)
	next.Members[i].Revoked = true
	s.Roster, s.Newest = next, next
}

// fix records in the newest roster that the operator has chosen the voters.
func (s *Snapshot) fix() {
	s.Newest = copyOf(s.Newest)
	s.Newest.Epoch++
	policy.Policy{FixedVoters: true}.Store(s.Newest.Members)
}

// oneRobot makes members the computers of one robot.
func (s *Snapshot) oneRobot(computers ...member.Index) {
	s.State.Level = feature.SeveralComputers
	for _, i := range computers {
		s.Roster.Members[i].Labels = map[string]string{member.PartOfLabel: "cart"}
	}
}

// asOperator makes a member the operator's node.
func (s *Snapshot) asOperator(i member.Index) { s.Roster.Members[i].Role = member.Operator }

// TestDecide checks the leader's decisions. In the expectations, "" is no change, "3>5" replaces
// voter 3 with 5, "+5" adds voter 5, and "3>*" accepts the candidate that the hash selects.
func TestDecide(t *testing.T) {
	for _, c := range []struct {
		name     string
		n, seats int
		change   func(s *Snapshot)
		want     string
		why      Cause
	}{
		{name: "all is well", n: 6, seats: 4, change: func(s *Snapshot) {}},
		{name: "two computers of a robot vote", n: 5, seats: 4, change: func(s *Snapshot) { s.oneRobot(1, 3) }, want: "3>4", why: becauseShared},
		{name: "two computers vote during a rollout", n: 5, seats: 4, change: func(s *Snapshot) { s.oneRobot(1, 3); s.rolling() }},
		{name: "the only candidate is part of a voter's robot", n: 5, seats: 4, change: func(s *Snapshot) { s.oneRobot(1, 4); s.dead(2) }},
		{name: "a computer takes the seat of its robot", n: 5, seats: 4, change: func(s *Snapshot) { s.oneRobot(2, 4); s.dead(2) }, want: "2>4", why: becauseDead},
		{name: "a dead voter", n: 5, seats: 4, change: func(s *Snapshot) { s.dead(2) }, want: "2>4", why: becauseDead},
		{name: "a dead voter during a rollout", n: 5, seats: 4, change: func(s *Snapshot) { s.dead(2); s.rolling() }, want: "2>4", why: becauseDead},
		{name: "a voter that is silent for almost as long", n: 5, seats: 4, change: func(s *Snapshot) {
			s.set(2, func(b *Status) { b.Unreachable = testDead - 1 })
		}},
		{name: "one that said goodbye comes back", n: 5, seats: 4, change: func(s *Snapshot) { s.dead(2); s.set(2, func(b *Status) { b.Left = true }) }},
		{name: "one that said goodbye and did not", n: 5, seats: 4, change: func(s *Snapshot) {
			s.set(2, func(b *Status) { b.Left, b.Uptime, b.Unreachable = true, 0, cleanShutdownFactor*testDead })
		}, want: "2>4", why: becauseDead},
		{name: "nobody else is there: the seat stays", n: 4, seats: 4, change: func(s *Snapshot) { s.dead(2) }},
		{name: "the only other robot is relayed", n: 5, seats: 4, change: func(s *Snapshot) { s.dead(2); s.relayed(4) }},
		{name: "a relayed base is passed over", n: 6, seats: 4, change: func(s *Snapshot) {
			s.dead(2)
			s.relayed(4)
			s.Roster.Members[4].Role = member.Base
		}, want: "2>5", why: becauseDead},
		{name: "a relayed voter", n: 5, seats: 4, change: func(s *Snapshot) { s.dead(2); s.relayed(2) }, want: "2>4", why: becauseDead},
		{name: "a relayed voter is better than a laptop", n: 5, seats: 4, change: func(s *Snapshot) { s.dead(2); s.relayed(2); s.asOperator(4) }},
		{name: "gossip alone removes no voter", n: 5, seats: 4, change: func(s *Snapshot) { s.relayed(2) }},
		{name: "nobody else may vote", n: 5, seats: 4, change: func(s *Snapshot) { s.dead(2); s.Roster.Members[4].NoVote = true }},
		{name: "the other one has just come", n: 5, seats: 4, change: func(s *Snapshot) { s.dead(2); s.set(4, func(b *Status) { b.Uptime = testUp - 1 }) }},
		{name: "the other one is dead too", n: 5, seats: 4, change: func(s *Snapshot) { s.dead(2); s.dead(4) }},
		{name: "the other one is revoked in a roster that is not decided yet", n: 5, seats: 4, change: func(s *Snapshot) {
			s.dead(2)
			next := copyOf(s.Roster)
			next.Members[4].Revoked = true
			s.Newest = next
		}},
		{name: "the other one could not, lately", n: 5, seats: 4, change: func(s *Snapshot) { s.dead(2); s.Excluded[4] = true }},
		{name: "the other one is switching releases", n: 5, seats: 4, change: func(s *Snapshot) {
			s.dead(2)
			s.rolling()
			s.State.Rollout.Open = member.Set{1 << 4}
		}},
		{name: "a revoked voter, at once", n: 5, seats: 4, change: func(s *Snapshot) { s.revoke(1) }, want: "1>4", why: becauseRevoked},
		{name: "revoked comes before dead", n: 5, seats: 4, change: func(s *Snapshot) { s.dead(0); s.revoke(1) }, want: "1>4", why: becauseRevoked},
		{name: "a base node is preferred", n: 12, seats: 4, change: func(s *Snapshot) { s.dead(2); s.Roster.Members[9].Role = member.Base }, want: "2>9", why: becauseDead},
		{name: "among robots a hash decides", n: 12, seats: 4, change: func(s *Snapshot) { s.dead(2) }, want: "2>*", why: becauseDead},
		{name: "a lost log: back to the own seat", n: 6, seats: 4, change: func(s *Snapshot) { s.set(3, func(b *Status) { b.LogLost = true }) }, want: "3>3", why: becauseLost},
		{name: "a lost log and the robot is gone since", n: 5, seats: 4, change: func(s *Snapshot) {
			s.set(3, func(b *Status) { b.LogLost, b.Uptime = true, 0 })
		}, want: "3>4", why: becauseLost},
		{name: "three voters become four", n: 5, seats: 3, change: func(s *Snapshot) { s.dead(4) }, want: "+3", why: becauseFew},
		{name: "not during a rollout", n: 5, seats: 3, change: func(s *Snapshot) { s.rolling() }},
		{name: "seven stay seven", n: 9, seats: 7, change: func(s *Snapshot) {}},
		{name: "one alone becomes two if a third is there", n: 3, seats: 1, change: func(s *Snapshot) {}, want: "+*", why: becauseTooFew},
		{name: "one alone stays alone otherwise", n: 2, seats: 1, change: func(s *Snapshot) {}},
		{name: "the operator's node fills a dead robot's seat", n: 5, seats: 4, change: func(s *Snapshot) { s.dead(2); s.asOperator(4) }, want: "2>4", why: becauseDead},
		{name: "but not while there is a robot", n: 6, seats: 4, change: func(s *Snapshot) { s.dead(2); s.asOperator(4) }, want: "2>5", why: becauseDead},
		{name: "nor while a robot has just come", n: 6, seats: 4, change: func(s *Snapshot) {
			s.revoke(2)
			s.asOperator(4)
			s.set(5, func(b *Status) { b.Uptime = testUp - 1 })
		}},
		{name: "a robot that is off is not waited for", n: 6, seats: 4, change: func(s *Snapshot) { s.revoke(2); s.asOperator(4); s.dead(5) }, want: "2>4", why: becauseRevoked},
		{name: "a laptop that said goodbye in a rollout is not waited for", n: 5, seats: 4, change: func(s *Snapshot) {
			s.asOperator(0)
			s.rolling()
			s.set(0, func(b *Status) { b.Left, b.Uptime, b.Unreachable = true, 0, testDead })
		}, want: "0>4", why: becauseDead},
		{name: "nor beside four others", n: 6, seats: 5, change: func(s *Snapshot) { s.dead(2); s.asOperator(5) }},
		{name: "it becomes the third", n: 3, seats: 2, change: func(s *Snapshot) { s.asOperator(2) }, want: "+2", why: becauseTooFew},
		{name: "it does not become the fourth: it goes home", n: 4, seats: 3, change: func(s *Snapshot) { s.asOperator(3) }},
		{name: "it gives its seat to a robot", n: 5, seats: 4, change: func(s *Snapshot) { s.asOperator(0) }, want: "0>4", why: becauseOperator},
		{name: "when the rollout has ended", n: 5, seats: 4, change: func(s *Snapshot) { s.asOperator(0); s.rolling() }},
		{name: "before a fourth comes in", n: 4, seats: 3, change: func(s *Snapshot) { s.asOperator(0) }, want: "0>3", why: becauseOperator},
		{name: "but of two, a third comes first", n: 3, seats: 2, change: func(s *Snapshot) { s.asOperator(0) }, want: "+2", why: becauseTooFew},
		{name: "fixed: a dead voter stays", n: 5, seats: 4, change: func(s *Snapshot) { s.fix(); s.dead(2) }},
		{name: "fixed: a laptop stays the only voter", n: 5, seats: 1, change: func(s *Snapshot) { s.asOperator(0); s.fix() }},
		{name: "fixed: a revoked voter is replaced", n: 5, seats: 4, change: func(s *Snapshot) { s.revoke(1); s.fix() }, want: "1>4", why: becauseRevoked},
		{name: "fixed: a voter with a lost log is added again", n: 5, seats: 4, change: func(s *Snapshot) {
			s.fix()
			s.set(3, func(b *Status) { b.LogLost = true })
		}, want: "3>3", why: becauseLost},
		{name: "fixed: no other member takes that seat", n: 5, seats: 4, change: func(s *Snapshot) {
			s.fix()
			s.set(3, func(b *Status) { b.LogLost, b.Uptime = true, 0 })
		}},
		{name: "the last changes are kept", n: 5, seats: 4, change: func(s *Snapshot) { s.dead(2); s.Changes = reservedChanges }},
		{name: "for the revoked", n: 5, seats: 4, change: func(s *Snapshot) { s.revoke(2); s.Changes = reservedChanges }, want: "2>4", why: becauseRevoked},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := field(c.n, c.seats)
			c.change(s)
			got, ok := s.Decide()
			if c.want == "" {
				require.False(t, ok, "%+v", got)
				return
			}
			require.True(t, ok)
			out := "+"
			if got.remove != nil {
				out = fmt.Sprintf("%d>", *got.remove)
			}
			if c.want[len(c.want)-1] == '*' {
				out += "*"
			} else {
				out += fmt.Sprint(got.Add.Member)
			}
			require.Equal(t, c.want, out)
			require.Equal(t, c.why, got.why)
			require.Equal(t, s.Roster.Members[got.Add.Member].Key, got.Add.Key)
			require.Equal(t, fmt.Sprintf("r%d-v2", got.Add.Member), got.Add.Server)

			// Voters with the same snapshot endorse the change and reach the same decision.
			answers := map[member.Index]Response{got.Add.Member: {Server: got.Add.Server}}
			for i := range c.n {
				if m := member.Index(i); m != got.Add.Member {
					answers[m] = Response{Ready: true}
				}
			}
			require.NoError(t, s.CheckChange(got.SetVoters(), answers))
			again, _ := s.Decide()
			require.Equal(t, got, again)
		})
	}
}

// The ranking hash changes with each voter set, so no member always ranks first.
func TestRankChangesWithTheElectorate(t *testing.T) {
	s := field(30, 4)
	s.dead(2)
	first := map[member.Index]bool{}
	for range 20 {
		c, ok := s.Decide()
		require.True(t, ok)
		first[c.Add.Member] = true
		s.State.Electorate.Version++
	}
	require.Greater(t, len(first), 10)
}

// TestObjection checks the changes that voters refuse to endorse, whichever member is the leader.
func TestObjection(t *testing.T) {
	index := func(i int) *member.Index { m := member.Index(i); return &m }
	for _, c := range []struct {
		name   string
		change func(s *Snapshot, c *rollout.SetVoters, answers map[member.Index]Response)
		want   string // substring of the objection; empty if there is none
	}{
		{"a dead voter goes", func(s *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) {}, ""},
		{"the operator has chosen the voters", func(s *Snapshot, _ *rollout.SetVoters, _ map[member.Index]Response) { s.fix() }, "has chosen the voters"},
		{"an honest voter that was heard", func(s *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) { c.Remove = index(1) }, "responded"},
		{"one that answers after all", func(s *Snapshot, _ *rollout.SetVoters, _ map[member.Index]Response) {
			s.set(2, func(b *Status) { b.Unreachable = 0 })
		}, "responded"},
		{"one that gossip holds dead but that was heard", func(s *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) {
			c.Remove = index(1)
			s.set(1, func(b *Status) { b.Uptime = 0 })
		}, "responded"},
		{"a seat is taken away alone", func(_ *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) { c.Add = nil }, "only if another member replaces it"},
		{"a seat is added to four", func(_ *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) { c.Remove = nil }, "already has"},
		{"somebody without a seat leaves", func(_ *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) { c.Remove = index(9) }, "is not a voter"},
		{"a stranger enters", func(_ *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) {
			c.Add.Key = envelope.KeyOf(testKey(99))
		}, "not in the member list"},
		{"a member that does not exist enters", func(_ *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) { c.Add.Member = 99 }, "not in the member list"},
		{"a revoked one enters", func(s *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) { s.revoke(c.Add.Member) }, "not in the member list"},
		{"one that may not vote enters", func(s *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) {
			s.Roster.Members[c.Add.Member].NoVote = true
		}, "does not allow"},
		{"one that has lost its vote in the newest roster enters", func(s *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) {
			s.Newest = copyOf(s.Newest)
			s.Newest.Members[c.Add.Member].NoVote = true
		}, "does not allow"},
		{"one that only the newest roster lists enters", func(s *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) {
			s.Newest = copyOf(s.Newest)
			s.Newest.Members = append(s.Newest.Members, member.Member{Index: 10, ID: "r10", Key: envelope.KeyOf(testKey(99)), JoinedAt: 2})
			c.Add.Member, c.Add.Key = 10, s.Newest.Members[10].Key
		}, "not in the member list"},
		{"a voter enters twice", func(s *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) {
			in := s.voter(&s.Roster.Members[1])
			c.Add = &in
		}, "is already a voter"},
		{"under the name of a seat that was", func(_ *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) { c.Add.Server = "r1-v1" }, "the Raft server ID of"},
		{"the operator's node, and there are robots", func(s *Snapshot, c *rollout.SetVoters, a map[member.Index]Response) {
			s.asOperator(c.Add.Member)
		}, "better candidates"},
		{"the operator's node, beside four robots", func(s *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) {
			s.asOperator(c.Add.Member)
			m := s.Roster.Members[9]
			s.State.Electorate.Voters = append(s.State.Electorate.Voters, order.Voter{Member: 9, Key: m.Key, Server: "r9"})
		}, "robots are available as voters"},
		{"one that does not answer here", func(_ *Snapshot, c *rollout.SetVoters, a map[member.Index]Response) {
			delete(a, c.Add.Member)
		}, "does not respond to this voter"},
		{"one that runs another seat", func(_ *Snapshot, c *rollout.SetVoters, a map[member.Index]Response) {
			a[c.Add.Member] = Response{Server: "r5-v9", Ready: true}
		}, "does not respond to this voter"},
		{"a friend of the leader's, the last of all", func(s *Snapshot, c *rollout.SetVoters, a map[member.Index]Response) {
			last := s.candidates(c.Remove, becauseDead, testUp)
			in := s.voter(last[len(last)-1])
			c.Add = &in
			a[in.Member] = Response{Server: in.Server, Ready: true}
		}, "better candidates"},
		{"the third best, for links differ", func(s *Snapshot, c *rollout.SetVoters, a map[member.Index]Response) {
			in := s.voter(s.candidates(c.Remove, becauseDead, testUp)[maxSkipped])
			c.Add = &in
			a[in.Member] = Response{Server: in.Server, Ready: true}
		}, ""},
		{"the last of all, and the others do not answer here either", func(s *Snapshot, c *rollout.SetVoters, a map[member.Index]Response) {
			last := s.candidates(c.Remove, becauseDead, testUp)
			in := s.voter(last[len(last)-1])
			c.Add = &in
			clear(a)
			a[in.Member] = Response{Server: in.Server, Ready: true}
		}, ""},
		{"a lost seat goes back to its holder, whoever comes first", func(s *Snapshot, c *rollout.SetVoters, a map[member.Index]Response) {
			s.set(2, func(b *Status) { b.Unreachable, b.LogLost, b.Uptime = 0, true, time.Hour })
			in := s.voter(&s.Roster.Members[2])
			c.Add = &in
			a[2] = Response{Server: in.Server, Lost: "r2", Ready: true}
		}, ""},
		{"a live seat is renewed by a leader's wish", func(s *Snapshot, c *rollout.SetVoters, a map[member.Index]Response) {
			s.set(2, func(b *Status) { b.Unreachable, b.Uptime = 0, time.Hour })
			in := s.voter(&s.Roster.Members[2])
			c.Add = &in
			a[2] = Response{Server: in.Server, Ready: true}
		}, "responded"},
		{"the operator's node leaves for a robot", func(s *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) {
			s.asOperator(1)
			c.Remove = index(1)
		}, ""},
		{"not during a rollout", func(s *Snapshot, c *rollout.SetVoters, _ map[member.Index]Response) {
			s.asOperator(1)
			c.Remove = index(1)
			s.rolling()
		}, "until rollout 7"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := field(10, 4)
			s.dead(2)
			d, ok := s.Decide()
			require.True(t, ok)
			answers := map[member.Index]Response{}
			for i := range 10 {
				answers[member.Index(i)] = Response{Ready: true}
			}
			answers[d.Add.Member] = Response{Server: d.Add.Server, Ready: true}
			change := d.SetVoters()
			c.change(s, change, answers)
			err := s.CheckChange(change, answers)
			if c.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.want)
		})
	}
}
