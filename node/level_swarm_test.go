package node

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
	"github.com/starling-swarm/starling/node/join"
)

// addBase adds a base station, which can vote and runs no program.
func (s *swarm) addBase(name string) *testNode {
	i, err := join.New(join.Invite{
		Swarm: "orchard-3", Root: s.op.cluster.ReadyView().Root, Operator: s.op.cluster.Key(), Addrs: []string{s.op.rpc.Bulk.Addr().String()},
		Role: member.Base, Expires: time.Now().Add(time.Hour), Uses: 1,
	})
	require.NoError(s.t, err)
	require.NoError(s.t, s.op.admin.Book.Add(i))
	cfg := loopback(filepath.Join(s.dir, name))
	cfg.Name, cfg.Invite = name, i
	m := s.start(cfg)
	s.robots = append(s.robots, m)
	return m
}

// waitsFor returns the members that block the next feature level, as m sees them.
func waitsFor(m *testNode) []LevelWait {
	if l := m.Status().FeatureLevel; l != nil {
		return l.WaitsFor
	}
	return nil
}

// A swarm created by an older build stays at its feature level while any member runs that build,
// here the operator's node, which is not a voter. Once that node is updated, the swarm moves to
// level 2 automatically.
func TestSwarmRisesToLevelTwoAutomatically(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := &swarm{t: t, maxLevel: voter.MaxAutoLevel - 1}
	s.begin(5*time.Minute, 0, "1.0.0")
	s.maxLevel = voter.MaxAutoLevel
	s.addBase("base")
	for i := range 3 {
		s.addRobot(fmt.Sprintf("r%02d", i+1))
	}
	s.wait("all on 1.0.0", s.all("1.0.0"))
	require.Contains(t, s.voters(), "base")
	require.EqualValues(t, voter.MaxAutoLevel-1, s.op.cluster.ReadyView().Order.Level)
	older := []LevelWait{{ID: "op", Reads: voter.MaxAutoLevel - 1}}
	for _, m := range s.robots {
		s.wait("it names the laptop only", func() bool { return slices.Equal(waitsFor(m), older) })
		w := m.Status().Warnings
		i := slices.IndexFunc(w, func(w Warning) bool { return w.Code == "level_waits" })
		require.GreaterOrEqual(t, i, 0, "%v", w)
		require.Contains(t, w[i].Text, "op (supports level 1)")
	}
	require.Nil(t, s.op.Status().FeatureLevel, "it is all that the laptop reads")

	s.transfer = rollout.Transfer{UpBytesPerSec: 1 << 20}
	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	s.publish(rel, star)
	require.ErrorIs(t, s.tryRollOut(rel), ErrProposal)
	s.transfer = rollout.Transfer{}
	s.ship("1.3.0")
	require.EqualValues(t, voter.MaxAutoLevel-1, s.op.cluster.ReadyView().Order.Level, "leaders looked for seconds")

	s.op.stop()
	<-s.op.gone
	s.op = s.start(s.op.cfg)
	s.wait("the laptop takes part again", s.op.cluster.IsReady)
	s.wait("level 2", func() bool { return s.op.cluster.ReadyView().Order.Level == voter.MaxAutoLevel })
	for _, m := range append(s.robots, s.op) {
		s.wait("all know it", func() bool { return m.cluster.ReadyView().Order.Level == voter.MaxAutoLevel })
		require.Nil(t, m.Status().FeatureLevel)
		require.False(t, slices.ContainsFunc(m.Status().Warnings, func(w Warning) bool { return w.Code == "level_waits" }))
	}
	for _, w := range s.op.Nodes().Nodes {
		require.False(t, slices.ContainsFunc(w.Reports, func(r ReportView) bool { return r.Component == reports.LevelComponent }), w.ID)
	}
	s.transfer = rollout.Transfer{UpBytesPerSec: 64 << 20}
	s.ship("1.4.0")
}

// A level that requires an operator's request is never raised automatically, even if all members
// support it. The request does not wait for a robot that has been offline for a month.
func TestLevelRisesOnTheOperatorsRequest(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := &swarm{t: t, maxLevel: order.Level - 1, maxAutoLevel: order.Level - 1}
	s.begin(5*time.Minute, 0, "1.0.0")
	s.maxLevel = 0
	s.addBase("base")
	for i := range 3 {
		s.addRobot(fmt.Sprintf("r%02d", i+1))
	}
	s.wait("all on 1.0.0", s.all("1.0.0"))
	level := func(m *testNode) uint { return m.cluster.ReadyView().Order.Level }
	err := s.op.RaiseLevel(s.ctx, order.Level)
	require.ErrorIs(t, err, ErrProposal)
	require.ErrorContains(t, err, fmt.Sprintf("waiting for op (supports level %d)", order.Level-1))

	s.op.stop()
	<-s.op.gone
	s.op = s.start(s.op.cfg)
	s.wait("the laptop takes part again", s.op.cluster.IsReady)
	offered := func() bool {
		l := s.op.Status().FeatureLevel
		return l != nil && l.Asks && len(l.WaitsFor) == 0 && l.Next == order.Level
	}
	s.wait("it is offered", offered)
	s.ship("1.1.0")
	require.True(t, offered(), "leaders looked for seconds")

	s.maxLevel = order.Level - 1
	gone := s.addRobot("r04")
	s.wait("it is of an older build", func() bool { return slices.Equal(waitsFor(s.op), []LevelWait{{ID: "r04", Reads: order.Level - 1}}) })
	s.robots = s.robots[:len(s.robots)-1]
	gone.stop()
	<-gone.gone
	for _, n := range append(s.robots, s.op) {
		s.wait("all know that it is off", func() bool { w, err := n.NodeByID("r04"); return err == nil && w.State != "alive" })
	}
	require.ErrorIs(t, s.op.RaiseLevel(s.ctx, order.Level), ErrProposal, "it may come back")
	m := s.op.cluster.ReadyView().Roster.ByID("r04")
	for _, n := range append(s.robots, s.op) {
		s.wait("nobody waits for it", func() bool {
			v, there := n.cluster.View(), n.cluster.Members()
			delete(there, m.Index)
			for _, daysAgo := range []int{32, 31, 30} {
				n.discovery.Absences.Observe(v.Now().AddDate(0, 0, -daysAgo), time.Time{}, v, there)
			}
			l := n.Status().FeatureLevel
			return l != nil && slices.Equal(l.LeftBehind, []member.ID{"r04"}) && len(l.WaitsFor) == 0
		})
	}

	robot := s.robots[1]
	require.ErrorIs(t, robot.RaiseLevel(s.ctx, order.Level), ErrNotOperator)
	ask := &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindLevel, Level: order.Level}
	require.ErrorIs(t, s.op.Propose(s.ctx, ask), ErrRequest, "whoever may use the socket may say that")
	require.ErrorContains(t, robot.admin.Proposer.Submit(s.ctx, ask), "only an operator's node may raise the feature level")
	require.EqualValues(t, order.Level-1, level(s.op))
	require.NoError(t, s.op.RaiseLevel(s.ctx, order.Level))
	for _, n := range append(s.robots, s.op) {
		s.wait("all know it", func() bool { return level(n) == order.Level })
	}
	require.NoError(t, s.op.RaiseLevel(s.ctx, order.Level), "it is there already")
}
