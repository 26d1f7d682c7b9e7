package diagnostics

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
)

func TestRecordNamesInvalidMetricsAndStoresTheOthers(t *testing.T) {
	mt := OpenMetrics(MetricsConfig{Cluster: clustertest.Mixed(t), Log: clustertest.Log})
	err := mt.Record(map[string]float64{"speed": 2, "not a name": 1})
	require.ErrorIs(t, err, nodeerr.ErrRequest)
	require.ErrorContains(t, err, "not a name")
	view, err := mt.View(t.Context(), "", false)
	require.NoError(t, err)
	require.Len(t, view.Metrics, 1)
	require.Equal(t, "speed", view.Metrics[0].Name)
}

type exhaustedLimiter struct{}

func (exhaustedLimiter) Wait(context.Context, pace.Class, int) error { return context.DeadlineExceeded }

func TestRateLimitIsNotReportedAsAnOfflineRobot(t *testing.T) {
	c := clustertest.Mixed(t)
	mt := OpenMetrics(MetricsConfig{Cluster: c, RPC: &rpc.Client{Cluster: c, Limiter: exhaustedLimiter{}}, Log: clustertest.Log})
	_, err := mt.View(t.Context(), "robot", false)
	require.ErrorIs(t, err, rpc.ErrRateLimited)
}
