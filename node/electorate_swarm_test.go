package node

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// voters returns the names of the voters, as verified by the operator's node.
func (s *swarm) voters() []string {
	v := s.op.cluster.ReadyView()
	if v.Electorate == nil {
		return nil
	}
	var out []string
	for _, e := range v.Electorate.Voters {
		out = append(out, v.NameOf(e.Member))
	}
	return out
}

// voter returns a running robot that is a voter: the leader if leads is true, otherwise a follower.
func (s *swarm) voter(leads bool) *testNode {
	var out *testNode
	s.wait("a voter", func() bool {
		for _, m := range s.robots {
			if r := m.Node.voter.Replica(); m.cluster.ReadyView().IsVoter() && r != nil && r.IsLeader() == leads {
				out = m
				return true
			}
		}
		return false
	})
	return out
}

// kill stops a robot permanently and returns its name.
func (s *swarm) kill(m *testNode) string {
	name := string(m.cluster.ReadyView().ID)
	m.stop()
	<-m.gone
	s.robots = slices.DeleteFunc(s.robots, func(x *testNode) bool { return x == m })
	return name
}

// replaced waits until name is not a voter, four voters are running a replica, and all nodes know
// the new voters.
func (s *swarm) replaced(name string) {
	s.t.Helper()
	s.wait(name+" has lost its seat", func() bool { return !slices.Contains(s.voters(), name) })
	require.Len(s.t, s.voters(), 4)
	version := s.op.cluster.ReadyView().Electorate.Version
	s.wait("everybody knows the voters", func() bool {
		serving := 0
		for _, m := range append([]*testNode{s.op}, s.robots...) {
			if m.cluster.ReadyView().Electorate.Version < version {
				return false
			}
			if m.Node.voter.Serving.Load() != nil && m.cluster.ReadyView().IsVoter() {
				serving++
			}
		}
		return serving == 4
	})
}

func (s *swarm) ship(version string) {
	s.t.Helper()
	star := filepath.Join(s.dir, version+".star")
	rel := s.build(version, star)
	s.publish(rel, star)
	s.rollOut(rel)
	s.wait(version+" done", func() bool {
		return s.status() == order.Finished && s.op.cluster.ReadyView().Order.Component("app").Active.Version == version
	})
	s.wait("all on "+version, s.all(version))
}

// Voters, including the leader, fail permanently one after another. Other robots replace them, and
// rollouts keep working.
func TestOfflineVotersAreReplaced(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("waits until voters count as dead")
	}
	t.Parallel()
	s := newSteadySwarm(t, 6, "1.0.0")
	s.noCanary = true // the canary might be a stopped robot
	s.wait("all on 1.0.0", s.all("1.0.0"))
	first := s.kill(s.voter(true))
	s.replaced(first)
	s.ship("1.1.0")

	second := s.kill(s.voter(false))
	s.replaced(second)
	s.ship("1.3.0")
	require.NotContains(t, s.voters(), "op")
	require.EqualValues(t, 3, s.op.cluster.ReadyView().Electorate.Version)
	require.Len(t, s.op.cluster.ReadyView().Chain, 2)

	var seen []string
	for _, w := range s.op.Status().Quorum.Voters {
		seen = append(seen, string(w.ID))
	}
	require.Equal(t, s.voters(), seen)
	for _, w := range s.op.Nodes().Nodes {
		require.Equal(t, slices.Contains(s.voters(), string(w.ID)), w.Voter, w.ID)
	}
}

// A revoked voter is excluded and replaced immediately, even if it is the leader. If no robot is
// available, the operator's node becomes a voter until a robot joins.
func TestRevokedVoterIsReplaced(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("a swarm that changes its voters twice")
	}
	t.Parallel()
	s := newSwarmFor(t, 6*time.Minute, 4, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	stolen := s.voter(true)
	name := stolen.cluster.ReadyView().ID
	begun := time.Now()
	done, err := s.op.Revoke(s.ctx, name)
	require.NoError(t, err)
	require.True(t, done.WasVoter)
	s.robots = slices.DeleteFunc(s.robots, func(x *testNode) bool { return x == stolen })
	s.replaced(string(name))
	require.Contains(t, s.voters(), "op")
	require.Less(t, time.Since(begun), 2*time.Minute, "the others listened on")
	s.wait("all have the new gossip key", func() bool {
		return !slices.ContainsFunc(s.robots, func(m *testNode) bool { return m.cluster.ReadyView().GossipKey != s.op.cluster.ReadyView().GossipKey })
	})

	s.addRobot("r05")
	s.wait("a robot has taken over from the operator's node", func() bool { return slices.Contains(s.voters(), "r05") })
	s.replaced("op")
	s.ship("1.1.0")
	require.Equal(t, member.ID("op"), s.op.cluster.ReadyView().ID)
}
