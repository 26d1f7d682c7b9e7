package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
)

// nonVoter returns a running robot that is not a voter.
func (s *swarm) nonVoter() *testNode {
	for _, m := range s.robots {
		if !m.cluster.ReadyView().IsVoter() {
			return m
		}
	}
	s.t.Fatal("all robots vote")
	return nil
}

// voterEntry returns the entry that a member would have in the next electorate.
func voterEntry(m *testNode, state *rollout.State) order.Voter {
	v := m.cluster.ReadyView()
	return order.Voter{Member: v.Self, Key: m.cluster.Key(), Server: string(v.ID) + "-v" + strconv.Itoa(int(state.Electorate.Version)+1)}
}

// withLeader calls f with the leader until f succeeds. An error fails the test, unless the
// leadership changed during the call or a request timed out.
func (s *swarm) withLeader(f func(leader *testNode) error) {
	s.t.Helper()
	for {
		leader := s.voter(true)
		r := leader.Node.voter.Replica()
		term := r.Term()
		err := f(leader)
		if err == nil {
			return
		}
		require.NoError(s.t, s.ctx.Err(), err)
		moved := !r.IsLeader() || slices.ContainsFunc(s.robots, func(m *testNode) bool {
			other := m.Node.voter.Replica()
			return other != nil && other.Term() != term
		})
		if !moved && !errors.Is(err, context.DeadlineExceeded) {
			require.NoError(s.t, err)
		}
	}
}

// prepare prepares a member to become a voter, which a leader may do at any time.
func (s *swarm) prepare(leader *testNode, in order.Voter) error {
	r := leader.Node.voter.Replica()
	state := r.State()
	a, err := leader.voter.RequestSeat(s.ctx, in.Key, electorate.Request{Kind: electorate.Invite, Generation: state.Generation, Version: state.Electorate.Version, Server: in.Server})
	if err == nil && a.Server != in.Server {
		err = errors.New(a.Refusal)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(s.ctx, leader.cluster.Timing.Call) // the leader's own loop may remove the server meanwhile
	defer cancel()
	return r.PrepareVoter(ctx, in)
}

// expectRefusal requests a voter's endorsement of a change. It returns an error unless the voter
// expectRefusal for the given reason.
func (s *swarm) expectRefusal(from, to *testNode, c *rollout.SetVoters, because string) error {
	state := from.Node.voter.Replica().State()
	a, err := from.voter.RequestSeat(s.ctx, to.cluster.Key(), electorate.Request{Kind: electorate.Endorse, Generation: state.Generation, Version: state.Electorate.Version, Change: c})
	if err == nil && (a.Endorsement != nil || !strings.Contains(a.Refusal, because)) {
		err = fmt.Errorf("%s says %q and not %q, endorsed %v", to.cluster.ReadyView().ID, a.Refusal, because, a.Endorsement != nil)
	}
	return err
}

// markUnreachable makes voter m treat another voter as unreachable for the past hour. A compromised
// leader could cause that by jamming.
func (m *testNode) markUnreachable(to *testNode) {
	r := m.Node.voter.Liveness
	r.Reset()
	r.Watch(&m.Node.voter.Replica().State().Electorate, time.Now().Add(-time.Hour))
	for range 1000 {
		r.Record(to.cluster.Key(), electorate.Response{}, time.Now())
	}
}

// A compromised leader tries to replace an honest, reachable voter with an accomplice. It can
// invite and prepare any member, but no other voter endorses the change, so the change is rejected.
func TestACapturedLeaderCannotUnseatAnHonestVoter(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSteadySwarm(t, 5, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	friend := s.nonVoter()
	s.withLeader(func(leader *testNode) error {
		honest, r := s.voter(false), leader.Node.voter.Replica()
		state := r.State()
		in, out := voterEntry(friend, state), honest.cluster.ReadyView().Self
		if err := s.prepare(leader, in); err != nil {
			return err
		}
		c := &rollout.SetVoters{Remove: &out, Add: &in}
		for _, m := range s.robots {
			if m == leader || m == friend {
				continue
			}
			s.wait("it knows that the friend is prepared", func() bool { return m.Node.voter.Replica().Prepared(in) })
			m.markUnreachable(honest)
			for _, ask := range []struct {
				c       *rollout.SetVoters
				because string
			}{
				{c, "responded"}, {&rollout.SetVoters{Remove: &out}, "only if another member replaces it"}, {&rollout.SetVoters{Add: &in}, "the swarm already has 4 voters"},
			} {
				if err := s.expectRefusal(leader, m, ask.c, ask.because); err != nil {
					return err
				}
			}
		}
		if err := s.expectRefusal(honest, leader, c, "only the leader may request an endorsement"); err != nil {
			return err
		}
		c.Endorse(state, leader.cluster.PrivateKey)
		c.Endorse(state, friend.cluster.PrivateKey)
		err := r.Propose(s.ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindSetVoters, Time: time.Now().Unix(), SetVoters: c})
		if !errors.Is(err, consensus.ErrRefused) {
			return fmt.Errorf("not refused: %w", err)
		}
		require.EqualValues(t, 1, r.State().Electorate.Version)

		// A non-voter cannot invite a voter.
		b, err := friend.voter.RequestSeat(s.ctx, honest.cluster.Key(), electorate.Request{Kind: electorate.Invite, Generation: state.Generation, Version: state.Electorate.Version, Server: "x-v2"})
		if err == nil {
			require.Contains(t, b.Refusal, "not sent by a voter")
		}
		return err
	})
	s.ship("1.1.0")
}

// The leader crashes right after preparing a new voter. The next leader makes the same decision and
// completes the change.
func TestNextLeaderCompletesAVoterChange(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("waits until a voter counts as dead")
	}
	t.Parallel()
	s := newSteadySwarm(t, 6, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	dead := s.kill(s.voter(false))
	var leader *testNode
	s.withLeader(func(l *testNode) error {
		leader = l
		err := s.prepare(l, voterEntry(s.nonVoter(), l.Node.voter.Replica().State()))
		if errors.Is(err, consensus.ErrRefused) {
			return nil // the leader has already started to replace the voter
		}
		return err
	})

	leader.stop()
	<-leader.gone
	s.robots = slices.DeleteFunc(s.robots, func(x *testNode) bool { return x == leader })
	s.robots = append(s.robots, s.restart(leader))
	s.wait("everybody is back", func() bool { return s.robots[len(s.robots)-1].cluster.IsReady() })
	s.replaced(dead)
	require.EqualValues(t, 2, s.op.cluster.ReadyView().Electorate.Version)
	require.NotContains(t, s.voters(), "op")
	servers := func() int {
		n := 0
		for _, m := range s.robots {
			if m.Node.voter.Serving.Load() != nil {
				n++
			}
		}
		return n
	}
	s.wait("whoever was invited in vain has gone home", func() bool { return servers() == 4 })
}

// A voter restarts without its Raft log, reports that, and is added again under a new server name.
// Voting under the old name without the log could contradict its earlier votes.
func TestVoterWithoutItsLogIsAddedAgain(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("two whole rollouts")
	}
	t.Parallel()
	s := newSwarmFor(t, 6*time.Minute, 4, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	s.ship("1.1.0") // creates a certified order
	hurt := s.voter(false)
	name := string(hurt.cluster.ReadyView().ID)
	s.wait("it has a certified order", func() bool { return hurt.cluster.ReadyView().Proven.Certificate != nil })
	hurt.stop()
	<-hurt.gone
	s.robots = slices.DeleteFunc(s.robots, func(x *testNode) bool { return x == hurt })
	require.NoError(t, os.RemoveAll(hurt.cluster.Dir.Path("raft")))
	again := s.restart(hurt)
	s.robots = append(s.robots, again)
	s.wait("seated anew", func() bool {
		e := s.op.cluster.ReadyView().Electorate
		return e.Version == 2 && e.Voters[e.Seat(again.cluster.Key())].Server == name+"-v2"
	})
	s.replaced("op") // op is no voter; this only waits for four running voters
	s.ship("1.3.0")
}
