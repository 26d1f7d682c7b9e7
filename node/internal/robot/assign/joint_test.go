package assign

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
)

func TestRetryWithNewSettingsWaitsIfTheirBatchCloses(t *testing.T) {
	w := newWorld(t, `
order app active=1 blocked=2
order settings active=3
rollout settings release=4 from=3 open
robot app runs=2 failed=1
robot settings runs=3 staged=4`)
	const paired = "switch to 1 with other values"
	require.Equal(t, paired, describeEvent(w.settle("app")))

	r := w.Order.Rollout
	r.Open = nil
	require.Equal(t, AwaitsSettings, w.settle("app").Rule)
	require.Equal(t, InRollout, w.settle(fleetconfig.Component).Rule, "the settings must be ready for another batch")

	r.Open = r.Opened
	require.Equal(t, paired, describeEvent(w.settle("app")))
}
