package plans

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

func TestSoakAndExposureEachTriggerOneReport(t *testing.T) {
	var told []uint32
	for healthy := uint32(0); healthy < 1000; healthy += 2 {
		if CompletesSoak(&rollout.Gate{SoakSeconds: 61, ExposureSeconds: 601}, 3, healthy, healthy+2) {
			told = append(told, healthy+2)
		}
		require.False(t, CompletesSoak(&rollout.Gate{}, 3, healthy, healthy+2))
		require.False(t, CompletesSoak(nil, 3, healthy, healthy+2))
	}
	require.Equal(t, []uint32{62, 202}, told)
}

// A plan's limits apply while its rollout is running or held, but not after it has ended or during
// a rollback.
func TestPlanAppliesOnlyWhileItsRolloutIsOpen(t *testing.T) {
	for status, want := range map[order.Status]bool{
		order.Running: true, order.Held: true, order.RollingOff: false, order.Finished: false, order.Reverted: false, order.Expired: false, order.Aborted: false,
	} {
		v := &verified.View{Order: &order.Order{Rollout: &order.Rollout{Status: status}}}
		require.Equal(t, want, OpenRollout(v) != nil, "%s", status)
	}
	require.Nil(t, OpenRollout(nil))
	require.Nil(t, OpenRollout(&verified.View{}))
	require.Nil(t, OpenRollout(&verified.View{Order: &order.Order{}}))
}
