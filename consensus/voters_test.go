package consensus

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

// setVoters returns a voter change without endorsements.
func setVoters(remove int, add *order.Voter) *rollout.Decision {
	m := member.Index(remove)
	return &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindSetVoters, Time: 1_700_000_002, SetVoters: &rollout.SetVoters{Remove: &m, Add: add}}
}

// change is like setVoters, with endorsements for the leader's state from all voters except the
// removed one, which may be offline.
func (s *swarm) change(remove int, add *order.Voter) *rollout.Decision {
	s.t.Helper()
	d, state := setVoters(remove, add), s.seats[s.leader()].r.State()
	for _, v := range state.Electorate.Voters {
		if v.Member != member.Index(remove) {
			d.SetVoters.Endorse(state, key(int(v.Member)))
		}
	}
	return d
}

// prepare calls PrepareVoter on the leader.
func (s *swarm) prepare(v order.Voter) {
	s.t.Helper()
	for {
		err := s.seats[s.leader()].r.PrepareVoter(s.t.Context(), v)
		if _, ok := errors.AsType[ErrNotLeader](err); !ok {
			require.NoError(s.t, err)
			return
		}
	}
}

// servers returns the voters' IDs in replica i's Raft configuration.
func (s *swarm) servers(i int) []string {
	var out []string
	e := s.seats[i].r.engine.Load()
	if e == nil {
		return nil
	}
	for _, x := range e.raft.GetConfiguration().Configuration().Servers {
		if x.Suffrage == raft.Voter {
			out = append(out, string(x.ID))
		}
	}
	return out
}

func TestVoterIsReplaced(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4).found()
		s.certified(s.propose(checkpoint()))
		l := s.leader()
		out := (l + 1) % 4
		four := voter(4)
		err := s.seats[l].r.Propose(t.Context(), s.change(out, &four))
		require.ErrorIs(t, err, ErrRefused, "nobody has prepared it")
		require.False(t, s.seats[out].r.Prepared(four))

		s.start(4)
		s.prepare(four)
		s.until("all know that it is prepared", func() bool {
			for i := range 4 {
				if !s.seats[i].r.Prepared(four) {
					return false
				}
			}
			return true
		})
		index := s.propose(s.change(out, &four))
		s.certified(index)
		for i := range 5 {
			require.Len(t, s.seats[i].r.Chain(), 1)
			require.True(t, s.seats[i].r.Certified().Certificate.By(&s.genesis.Order.Electorate))
			require.True(t, s.seats[i].r.Certified().Certificate.By(&s.seats[i].r.State().Electorate))
		}
		s.until("raft has let go of the old seat", func() bool {
			return len(s.servers(4)) == 4 && !slices.Contains(s.servers(4), voter(out).Server)
		})
		require.NoError(t, s.stop(out))

		// The new electorate works alone, with one of its voters switched off.
		gone := (l + 2) % 4
		require.NoError(t, s.stop(gone))
		index = s.propose(checkpoint())
		s.certified(index)
		require.True(t, s.seats[4].r.Certified().Certificate.By(&s.seats[4].r.State().Electorate))
	})
}

func TestChangeThatWasRefusedAtFirstIsStillCertified(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4).found()
		s.certified(s.propose(checkpoint()))
		four := voter(4)
		s.start(4)
		s.prepare(four)
		accepted := time.Now().Add(time.Second)
		s.mu.Lock()
		for i := range 4 {
			change := uint64(0) // the index of the first order that this voter checks
			s.checker[i] = func(_, next *rollout.State) error {
				if change = cmp.Or(change, next.Index); next.Index == change && time.Now().Before(accepted) {
					return ErrNotHere
				}
				return nil
			}
		}
		s.mu.Unlock()
		s.propose(s.change((s.leader()+1)%4, &four))
		later := s.propose(checkpoint())
		require.True(t, time.Now().Before(accepted))
		s.until("the new voters have certified a later order", func() bool { return s.seats[4].r.Certified().Order.Index >= later })
	})
}

func TestLeaderLosesItsSeat(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4).found()
		s.certified(s.propose(checkpoint()))
		l := s.leader()
		s.start(4)
		four := voter(4)
		s.prepare(four)
		s.certified(s.propose(s.change(l, &four)))
		s.until("another one leads and has removed it", func() bool {
			return len(s.servers(4)) == 4 && !slices.Contains(s.servers(4), voter(l).Server)
		})
		require.NoError(t, s.stop(l))
		s.certified(s.propose(checkpoint()))
	})
}

func TestAFoundingVoterMayStartAfterTheFirstOrder(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4)
		for i := range 3 {
			s.start(i)
		}
		s.certified(s.propose(checkpoint()))

		c := s.config(3)
		c.Known = []order.Proven{s.seats[0].r.Certified()}
		_, err := New(c)
		require.ErrorIs(t, err, ErrLost)
		c.FirstStart = true
		r, err := New(c)
		require.NoError(t, err)
		require.NoError(t, r.Close())
	})
}

func TestVoterWithALostLogRejoinsUnderANewServerID(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4).found()
		s.certified(s.propose(checkpoint()))
		lost := (s.leader() + 1) % 4
		require.NoError(t, s.stop(lost))
		require.NoError(t, os.RemoveAll(s.seats[lost].dir))
		known := s.seats[(lost+1)%4].r.Certified()

		c := s.config(lost)
		c.Known = []order.Proven{known}
		_, err := New(c)
		require.ErrorIs(t, err, ErrLost)
		require.False(t, Exists(c.Dir))

		again := voter(lost)
		again.Server += "-2"
		s.seats[lost].voter = again
		s.start(lost, known)
		s.prepare(again)
		s.certified(s.propose(s.change(lost, &again)))
		s.until("the old server is gone", func() bool {
			return len(s.servers(lost)) == 4 && !slices.Contains(s.servers(lost), voter(lost).Server)
		})
		s.certified(s.propose(checkpoint()))
		require.True(t, Exists(c.Dir))
	})
}

// Preparing an unreachable voter ends with ctx, and reconfigure later removes it.
func TestPrepareVoterGivesUp(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4).found()
		s.certified(s.propose(checkpoint()))
		l := s.leader()
		ctx, cancel := context.WithTimeout(t.Context(), 20*testH)
		defer cancel()
		require.ErrorIs(t, s.seats[l].r.PrepareVoter(ctx, voter(4)), context.DeadlineExceeded)
		e := s.seats[l].r.engine.Load()
		require.Len(t, e.raft.GetConfiguration().Configuration().Servers, 5)
		s.until("it is removed", func() bool { return len(e.raft.GetConfiguration().Configuration().Servers) == 4 })
		s.certified(s.propose(checkpoint()))
	})
}

// A voter that was offline during voter changes accepts the new voters once its node passes it the
// certified orders.
func TestAddCertifiedAdmitsNewVoters(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4).found()
		s.certified(s.propose(checkpoint()))
		away := (s.leader() + 1) % 4
		require.NoError(t, s.stop(away))
		for _, swap := range [][2]int{{(away + 1) % 4, 4}, {(away + 2) % 4, 5}} {
			s.start(swap[1])
			v := voter(swap[1])
			s.prepare(v)
			s.certified(s.propose(s.change(swap[0], &v)))
			s.until("raft follows", func() bool {
				return len(s.servers(swap[1])) == 4 && !slices.Contains(s.servers(swap[1]), voter(swap[0]).Server)
			})
			require.NoError(t, s.stop(swap[0]))
		}
		r := s.start(away)
		for _, p := range s.seats[4].r.Chain() {
			require.NoError(t, r.AddCertified(p))
		}
		require.NoError(t, r.AddCertified(s.seats[4].r.Certified()))
		require.NoError(t, r.AddCertified(s.seats[4].r.Chain()[0]), "an old one is none the worse")
		s.certified(s.propose(checkpoint()))
	})
}

// A compromised leader proposes a voter change that only it has endorsed. The replicas ignore it
// and certify later decisions.
func TestUnendorsedChangeIsRefused(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4).found()
		s.certified(s.propose(checkpoint()))
		l := s.leader()
		four := voter(4)
		d := setVoters((l+1)%4, &four)
		d.SetVoters.Endorse(s.seats[l].r.State(), key(l))
		require.ErrorIs(t, s.force(l, d), rollout.ErrElectorate)
		s.certified(s.propose(checkpoint()))
		for i := range 4 {
			require.EqualValues(t, 1, s.seats[i].r.State().Electorate.Version)
		}
	})
}

// force appends d to the log like a compromised leader, without the checks in Propose.
func (s *swarm) force(i int, d *rollout.Decision) error {
	r := s.seats[i].r
	return r.propose(s.t.Context(), r.engine.Load(), d)
}

// A compromised leader logs an endorsed change before the new voter is prepared, and never signs
// it. The next leader adds the new voter to Raft, which then certifies the change with the two
// honest voters.
func TestNextLeaderCompletesAPrematureVoterChange(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4).found()
		s.certified(s.propose(checkpoint()))
		l := s.leader()
		four, out := voter(4), (l+1)%4
		s.mu.Lock()
		s.checker[l] = func(_, _ *rollout.State) error { return errors.New("captured") }
		s.mu.Unlock()
		require.NoError(t, s.force(l, s.change(out, &four)))
		index := s.seats[l].r.State().OrderIndex
		s.until("all have applied it", func() bool {
			for i := range 4 {
				if s.seats[i].r.State().OrderIndex < index {
					return false
				}
			}
			return true
		})
		require.Less(t, s.seats[out].r.Certified().Order.Index, index, "three of the four new voters must sign")
		require.NoError(t, s.stop(l))
		s.start(4)
		s.certified(index)
		s.until("raft has let go of the old seat", func() bool {
			return slices.Contains(s.servers(4), four.Server) && !slices.Contains(s.servers(4), voter(out).Server)
		})
		require.NoError(t, s.stop(out))
		s.certified(s.propose(checkpoint()))
	})
}
