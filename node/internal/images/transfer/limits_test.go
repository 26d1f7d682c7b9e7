package transfer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

func TestPlanOnlyLowersRateLimits(t *testing.T) {
	own := artifacts.Limits{Up: 100, Down: 200}
	require.Equal(t, own, lowerLimits(own, rollout.Transfer{}))
	require.Equal(t, artifacts.Limits{Up: 50, Down: 200, Peer: 7}, lowerLimits(own, rollout.Transfer{UpBytesPerSec: 50, DownBytesPerSec: 300, PeerBytesPerSec: 7}))
}

// The release of a rollout needs the plan, and both the plan's and the configured conditions. Any
// other release needs only the configured conditions.
func TestPlanConditionsApplyOnlyToItsRelease(t *testing.T) {
	c := clustertest.State(t, &verified.View{})
	n := New(Config{Cluster: c, Plans: &plans.Tracker{Cluster: c}, Programs: &programs.Set{}, OnlyWhen: []model.Condition{model.Still}})
	planned, other, plan := manifest.Sum([]byte("1.1.0")), manifest.Sum([]byte("1.0.0")), manifest.Sum([]byte("plan"))
	n.Cluster.Keeper.SetView(verified.View{Order: &order.Order{Rollout: &order.Rollout{Release: manifest.Ref{Digest: planned}, Plan: plan}}})
	require.Equal(t, "unset condition: still, rollout plan not received yet", n.BlockedFor(planned))
	require.Equal(t, "unset condition: still", n.BlockedFor(other))
	p := &rollout.Plan{Transfer: rollout.Transfer{OnlyWhen: rollout.WhenCharging | rollout.WhenStill | rollout.WhenIdle}}
	n.Plans.Cache.Put(plan, p)
	require.Equal(t, "unset condition: still, unset condition: charging (rollout plan)", n.BlockedFor(planned))
	require.Equal(t, "unset condition: still", n.BlockedFor(other))
	require.Equal(t, "unset condition: still", n.unmet(), "by its plan no robot spares itself")
}
