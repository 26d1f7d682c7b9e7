package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// After a renewal, the voters are unchanged, rollouts work, and the next member to join gets the
// index of a revoked member.
func TestAGenerationIsRenewed(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 5, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	var gone *testNode
	for i, m := range s.robots {
		if !m.cluster.ReadyView().IsVoter() {
			gone = m
			s.robots = append(s.robots[:i:i], s.robots[i+1:]...)
			break
		}
	}
	place := gone.cluster.ReadyView().Self
	_, err := s.op.Revoke(s.ctx, gone.cluster.ReadyView().ID)
	require.NoError(t, err)
	voters := s.op.cluster.ReadyView().Electorate.Voters

	other := envelope.KeyOf(newKey(t))
	for _, m := range s.robots { // another operator's node has requested a renewal first
		require.True(t, m.Node.voter.Renewal.Promise(1, other, time.Now()))
	}
	err = s.op.Renew(s.ctx)
	require.ErrorIs(t, err, ErrRequest)
	require.ErrorContains(t, err, "another operator's node")
	require.EqualValues(t, 1, s.op.cluster.ReadyView().Order.Generation)
	for _, m := range s.robots {
		require.True(t, m.voter.Renewal.Promise(1, other, time.Now().Add(-time.Hour)), "the promise has expired")
	}

	require.NoError(t, s.op.Renew(s.ctx))
	v := s.op.cluster.ReadyView()
	require.EqualValues(t, 2, v.Order.Generation)
	require.Equal(t, voters, v.Electorate.Voters)
	require.Zero(t, v.Roster.Members[place].JoinedAt, "the place is free")
	s.addRobot("r09")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	require.Equal(t, place, s.robots[len(s.robots)-1].cluster.ReadyView().Self)
	s.ship("1.1.0")
	for _, m := range s.robots {
		require.EqualValues(t, 2, m.cluster.ReadyView().Order.Generation)
		require.Empty(t, m.cluster.ReadyView().Alarm)
	}
}
