package reports

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// newMeteredSender returns the sender of member 0, with the profile "lan".
func newMeteredSender(t *testing.T, change func(*order.Order), silenceDeadline uint32) (*meteredSender, *verified.View) {
	v := clustertest.View(2, change)
	c := clustertest.State(t, v)
	rs := New(Config{Cluster: c, Plans: &plans.Tracker{Cluster: c}, Programs: &programs.Set{}, Health: NewTable()})
	if r := v.Order.Rollout; r != nil {
		rs.Plans.Cache.Put(r.Plan, &rollout.Plan{SilenceDeadlineSeconds: silenceDeadline})
	}
	return &meteredSender{rs: rs}, v
}

func TestAMeteredRobotReportsRarelyUnlessARolloutWaitsForIt(t *testing.T) {
	for name, c := range map[string]struct {
		order    func(*order.Order)
		deadline uint32
		want     time.Duration
	}{
		"no rollout":               {nil, 0, MeteredInterval},
		"a completed rollout":      {clustertest.InStage(order.Finished, order.Wave, "", 0), 60, MeteredInterval},
		"its soak time":            {clustertest.InStage(order.Running, order.Wave, "", 0), 1800, 5 * time.Second},
		"a rollback":               {clustertest.InStage(order.RollingOff, order.Wave, "", 0), 1800, 5 * time.Second},
		"another robot's batch":    {clustertest.InStage(order.Running, order.Wave, "", 1), 1800, MeteredInterval},
		"a held rollout":           {clustertest.InStage(order.Held, order.Wave, "", 0), 1800, MeteredInterval},
		"a short silence deadline": {clustertest.InStage(order.Held, order.Wave, "", 0), 320, 20 * time.Second},
	} {
		ms, v := newMeteredSender(t, c.order, c.deadline)
		require.Equal(t, c.want, ms.interval(v), name)
	}
}

func TestNoSingleVoterCanWithholdAFailureOfAMeteredRobot(t *testing.T) {
	for _, status := range []order.Status{order.Running, order.Held, order.Reverted} {
		ms, v := newMeteredSender(t, clustertest.InStage(status, order.Wave, "", 0), 1800)
		h := &member.Health{Sequence: 1, Component: "app", Release: v.Order.Rollout.Release.Digest}
		require.False(t, ms.isCritical(v, h))
		require.True(t, ms.isCritical(v, &member.Health{Leaving: true}))
		h.Result = member.Failed
		require.True(t, ms.isCritical(v, h))
		ms.rs.Health.Merge(h, nil)
		require.Equal(t, status == order.Running, ms.isCritical(v, h), "a known failure matters while the rollout can advance")
	}
}
