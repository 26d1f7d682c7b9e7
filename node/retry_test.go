package node

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
)

// newUpdatedRobot returns a swarm whose only robot has been updated from 1.0.0 to 1.1.0.
func newUpdatedRobot(t *testing.T) *swarm {
	s := newSwarm(t, 1, "1.0.0")
	s.wait("the robot has joined", func() bool { return s.op.Status().Members.Alive == 2 })
	require.NoError(t, s.op.Begin(s.ctx, 1))
	s.wait("1.0.0 runs", s.all("1.0.0"))
	s.shipUntil("1.1.0", order.Finished)
	return s
}

// shipUntil rolls out a new release, and waits until its rollout has the given status.
func (s *swarm) shipUntil(version string, status order.Status) {
	star := filepath.Join(s.dir, version+".star")
	rel := s.build(version, star)
	s.publish(rel, star)
	s.rollOut(rel)
	s.wait(version+" is "+status.String(), func() bool {
		r := s.op.cluster.ReadyView().Order.Rollout
		return r != nil && r.Release == rel.Ref() && r.Status == status
	})
}

// changeComponent restarts the swarm's only robot with a changed component.
func (s *swarm) changeComponent(change func(*Component)) *testNode {
	old := s.robots[0]
	old.stop()
	<-old.gone
	cfg := old.cfg
	cfg.Invite, cfg.Components = nil, []Component{s.component(cfg.Dir)}
	change(&cfg.Components[0])
	s.robots[0] = s.start(cfg)
	s.wait("the robot leads", func() bool { return s.robots[0].Status().Self.Leader })
	return s.robots[0]
}

func TestRetryRequestNeedsAnOperatorAndAFreshTicket(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newUpdatedRobot(t)
	gate, err := install.NewGate(install.GateHold, filepath.Join(t.TempDir(), "gate"))
	require.NoError(t, err)
	robot := s.changeComponent(func(c *Component) { c.Gate = gate })
	app := robot.programs.Components()[0]
	rollBack := func() {
		_, err := robot.Rollback(s.ctx, "", "")
		require.NoError(t, err)
		s.wait("it has rolled back", func() bool { return app.Status().Phase == member.Reverted })
	}
	request := func(from *testNode, ticket any) (refusal, next any) {
		data, err := robot.rpc.Dispatch(s.ctx, from.cluster.Key(), "/starling/retry/1", canonical.Encode(map[int]any{0: 1, 1: "", 2: ticket}))
		require.NoError(t, err)
		var response map[int]any
		require.NoError(t, canonical.Decode(data, len(data), &response))
		return response[1], response[2]
	}

	rollBack()
	require.NoError(t, gate.Hold("mission", time.Hour, "airborne"))
	_, ticket := request(s.op, "")
	refusal, _ := request(robot, ticket)
	require.Contains(t, refusal, "only an operator's node")
	require.Equal(t, member.Reverted, app.Status().Phase)

	refusal, _ = request(s.op, ticket)
	require.Empty(t, refusal)
	status, err := s.op.RetryStatus(s.ctx, "r01", "")
	require.NoError(t, err)
	require.Equal(t, RetryWaiting, status.Components[0].State)
	require.Contains(t, status.Components[0].Reason, "airborne")
	require.NoError(t, gate.Release("mission"))
	s.wait("1.1.0 runs again", s.all("1.1.0"))
	var events []string
	for _, e := range robot.history.All() {
		events = append(events, e.Text)
	}
	require.Contains(t, events, "app 1.1.0: retry requested by op")

	rollBack()
	refusal, _ = request(s.op, ticket)
	require.Contains(t, refusal, "late or twice")
	require.Equal(t, member.Reverted, app.Status().Phase)

	robot.stop()
	<-robot.gone
	_, err = s.op.Retry(s.ctx, "r01", "")
	require.ErrorIs(t, err, ErrNoAnswer)
}

// The short trial also applies after a restart, and to a release whose slot has been overwritten.
func TestRollbackToACommittedReleaseSkipsTheFullTrial(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newUpdatedRobot(t)
	s.shipUntil(unhealthyVersion, order.Reverted)

	s.changeComponent(func(c *Component) { c.MinHealthy, c.HealthyDeadline = time.Hour, 2*time.Hour })

	v := s.op.cluster.ReadyView()
	in := rollout.Intent{
		Format: rollout.IntentFormat, Swarm: v.Swarm, Counter: uint64(time.Now().UnixNano()),
		Verb: rollout.VerbRollback, Rollout: v.Order.Rollouts, To: v.Order.Component("app").Previous,
	}
	require.NoError(t, s.op.Propose(s.ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindIntent, Intent: in.Seal().Sign(s.operator).Encode()}))
	s.wait("1.0.0 is committed", s.all("1.0.0"))
}
