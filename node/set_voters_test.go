package node

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

// The operator names voters that are offline, and the laptop restarts before they return. The
// rollout then completes under its old ID.
func TestSetVotersSurvivesARestartOfTheLaptop(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 5, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	s.wait("the member list is decided", s.rosterDecided)
	chosen := s.nonVoter()
	name := member.ID(s.kill(chosen))

	other := envelope.KeyOf(newKey(t))
	promise := func(at time.Time) {
		for _, m := range s.robots {
			require.True(t, m.voter.Renewal.Promise(1, other, at))
		}
	}
	promise(time.Now())
	s.wait("the laptop sees a leader", func() bool { return s.op.Status().Quorum.Leader != "" })
	_, err := s.op.SetVoters(s.ctx, VotersRequest{Names: []member.ID{name}})
	require.ErrorContains(t, err, "another operator's node", "two operators must not start the same generation")
	promise(time.Now().Add(-time.Hour))

	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	s.publish(rel, star)
	s.rollOut(rel)
	s.wait("the rollout has started", func() bool { return s.op.View().Order.Rollout != nil })
	var out *VotersChange
	s.wait("the voters confirm their newest state", func() bool {
		out, err = s.op.SetVoters(s.ctx, VotersRequest{Names: []member.ID{name}})
		return err == nil
	})
	require.True(t, out.Carried)

	s.op.stop()
	<-s.op.gone
	s.op = s.start(s.op.cfg)
	s.wait("the laptop is ready", s.op.cluster.IsReady)
	s.robots = append(s.robots, s.restart(chosen))
	s.wait("the rollout completes", func() bool { return s.status() == order.Finished })
	s.wait("all on 1.1.0", s.all("1.1.0"))
	o := s.op.View().Order
	require.EqualValues(t, []uint64{1, 2}, []uint64{o.Rollout.ID, uint64(o.Generation)})
	require.Equal(t, []string{string(name)}, s.voters())
}

// The leader stays a voter, so the carried state may reach it before it has replaced its replica.
func TestSetVotersCarriesTheStateIfTheLeaderStaysAVoter(t *testing.T) {
	t.Parallel()
	s := &swarm{t: t}
	s.begin(2*time.Minute, 0, "1.0.0")
	_, err := s.op.SetVoters(s.ctx, VotersRequest{Names: []member.ID{"op"}})
	require.NoError(t, err)
	s.addRobot("r01")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	s.publish(rel, star)
	s.rollOut(rel)
	s.wait("the rollout completes", func() bool { return s.status() == order.Finished })

	early := &rollout.Carry{Format: rollout.CarryFormat, Genesis: manifest.Sum([]byte("the next genesis"))}
	err = s.op.admin.Proposer.ProposeOnce(s.ctx, s.op.cluster.View(), &rollout.Decision{
		Format: rollout.DecisionFormat, Kind: rollout.KindCarry, Carry: early.Seal(s.op.View().Swarm).Sign(s.op.admin.Signer()).Encode(),
	})
	require.Error(t, err)
	require.NotErrorIs(t, err, ErrProposal, "after a refusal, the laptop would discard the state")

	for _, names := range [][]member.ID{{"op", "r01"}, {"op"}} {
		var out *VotersChange
		s.wait("the voters confirm their newest state", func() bool {
			out, err = s.op.SetVoters(s.ctx, VotersRequest{Names: names})
			return err == nil
		})
		require.True(t, out.Carried)
		s.wait("the new voters have the state", func() bool {
			r := s.op.voter.Replica()
			return r != nil && r.State().Generation == s.op.View().Order.Generation && r.State().Rollout != nil
		})
	}
}
