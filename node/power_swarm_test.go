package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
)

// The robots are updated one at a time, and the laptop restarts in between. The laptop still knows
// their levels and releases.
func TestLaptopRemembersRobotsThatAreOff(t *testing.T) {
	t.Parallel()
	s := &swarm{t: t, maxLevel: order.Level - 1, maxAutoLevel: order.Level - 1}
	s.begin(2*time.Minute, 0, "1.0.0")
	_, err := s.op.SetVoters(s.ctx, VotersRequest{Names: []member.ID{"op"}})
	require.NoError(t, err)
	s.addRobot("r01")
	s.addRobot("r02")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	for _, m := range append(s.robots, s.op) {
		m.switchOff()
	}
	s.maxLevel = 0
	for _, m := range s.robots {
		s.op = s.start(s.op.cfg)
		index := m.cluster.View().Self
		m = s.start(m.cfg)
		s.wait("the robot reports its level", func() bool {
			h, _, _ := s.op.reports.Health.Newest(index, "app")
			return h.Level == order.Level && !h.Running.IsZero()
		})
		m.switchOff()
		s.op.switchOff()
	}

	s.op = s.start(s.op.cfg)
	s.wait("the laptop is ready", s.op.cluster.IsReady)
	for _, w := range s.op.Nodes().Nodes[1:] {
		require.NotEmpty(t, w.Reports, w.ID)
		require.Equal(t, "1.0.0", w.Reports[0].Running.String())
		require.True(t, w.Reports[0].Stale)
	}
	require.NoError(t, s.op.RaiseLevel(s.ctx, order.Level))
}

func TestPowerModeIsNoOrdinaryLabel(t *testing.T) {
	t.Parallel()
	s := &swarm{t: t}
	s.begin(time.Minute, 0, "1.0.0")
	require.NoError(t, s.op.SetIntermittentPower(s.ctx, true))
	require.NoError(t, s.op.SetLabels(s.ctx, "op", map[string]string{"site": "north"}))
	require.True(t, s.op.Status().IntermittentPower)
	require.Equal(t, "north", s.op.Nodes().Nodes[0].Labels["site"])
	require.NotContains(t, s.op.Nodes().Nodes[0].Labels, "swarm.power")
	require.NotContains(t, s.op.Status().Self.Labels, "swarm.power")

	require.ErrorIs(t, s.op.SetLabels(s.ctx, "op", map[string]string{"swarm.power": ""}), ErrRequest)
	_, err := s.op.Invite(s.ctx, InviteRequest{Labels: map[string]string{"swarm.voters": "fixed"}})
	require.ErrorContains(t, err, "reserved")

	require.NoError(t, s.op.SetIntermittentPower(s.ctx, false))
	require.Zero(t, policy.Of(s.op.View().Roster))
}
