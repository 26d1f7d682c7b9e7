package node

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// After a renewal, the voters are unchanged, rollouts work, and the next member to join gets the
// index of a revoked member.
func TestAGenerationIsRenewed(t *testing.T) {
	slowtest.Skip(t)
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

func TestStatusAsksForARenewalWhenRevokedMembersFillTheRoster(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 0)
	require.NoError(t, s.op.Begin(s.ctx, 1))
	warns := func() bool {
		return slices.ContainsFunc(s.op.Status().Warnings, func(w Warning) bool { return w.Code == "renew" })
	}
	require.False(t, warns())

	require.NoError(t, s.op.admin.Do(s.ctx, func(ctx context.Context, v *verified.View) error {
		next := *v.Roster
		next.Members = slices.Clone(next.Members)
		for i := len(next.Members); i < member.MaxMembers-10; i++ {
			next.Members = append(next.Members, member.Member{
				Index: member.Index(i), ID: member.ID(fmt.Sprint("r", i)), Key: envelope.KeyOf(newKey(t)), JoinedAt: 1, Revoked: true,
			})
		}
		return s.op.admin.SignRoster(ctx, v, &next)
	}))
	require.True(t, warns())

	s.wait("the node leads", func() bool { return s.op.Status().Self.Leader })
	require.NoError(t, s.op.Renew(s.ctx))
	require.False(t, warns())
}

// A renewal keeps the selections of partial rollouts, but not for the next robot in a revoked robot's slot.
func TestARenewalKeepsTheSwarmState(t *testing.T) {
	t.Parallel()
	s := &swarm{t: t}
	s.begin(time.Minute, 0, "1.0.0")
	_, err := s.op.SetVoters(s.ctx, VotersRequest{Names: []member.ID{"op"}})
	require.NoError(t, err)
	stays, leaves := s.addRobot("r01"), s.addRobot("r02")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	kept, reused := stays.View().Self, leaves.View().Self
	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	s.publish(rel, star)
	require.NoError(t, s.tryRollOut(rel, func(p *rollout.Plan) {
		p.Choose(rollout.Choice{Generation: 1, Only: member.Set{}.With(int(kept)).With(int(reused))})
	}))
	s.wait("the rollout completes", func() bool { return s.status() == order.Finished })
	require.True(t, s.op.voter.Replica().State().Selections.Includes(reused))
	s.kill(leaves)
	_, err = s.op.Revoke(s.ctx, "r02")
	require.NoError(t, err)

	require.NoError(t, s.op.Renew(s.ctx))
	state := s.op.voter.Replica().State()
	require.EqualValues(t, 2, state.Generation)
	require.True(t, state.Selections.Includes(kept))
	require.False(t, state.Selections.Includes(reused))

	next := s.addRobot("r03")
	s.wait("the new robot reports the active release", func() bool {
		r, _, ok := s.op.reports.Health.Newest(reused, "app")
		return ok && r.Running == s.op.View().Order.Component("app").Active.Digest
	})
	require.Equal(t, reused, next.View().Self)
}
