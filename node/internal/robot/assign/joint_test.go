package assign

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/node/update"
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

func TestFailedSettingsAreRetriedOncePerRelease(t *testing.T) {
	w := newWorld(t, `
order app active=2
order settings active=2
robot app runs=1
robot settings runs=1 staged=2 failed=2`)
	failed := w.Settings.Failed
	w.settle("app")
	require.Equal(t, failed, w.Settings.Failed, "the release has not passed its trial")

	app := w.named("app")
	app.Runs, app.Committed = ref("app", "2"), ref("app", "2")
	w.settle("app")
	require.Empty(t, w.Settings.Failed)

	w.Settings.Failed = failed
	w.settle("app")
	require.Equal(t, failed, w.Settings.Failed)
}

// An unconfigured release is not staged. Staging before the batch opens needs only the settings that the
// rollout carries.
func TestAReleaseIsStagedEarlyUnlessItsSettingsMustWait(t *testing.T) {
	for carries, unconfigured := range map[string]bool{"": false, "carries=3": true} {
		w := newWorld(t, `
order app active=1
order settings active=2
rollout app release=2 from=1 `+carries+`
robot app runs=1
robot settings runs=1`)
		require.Equal(t, unconfigured, w.settle("app").Event.(update.Wanted).Unconfigured, carries)
	}
}
