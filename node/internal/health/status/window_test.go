package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestAnUntrustedClockIsOneWarning(t *testing.T) {
	f := configuredFleet()
	h := committedOn(release10)
	h.Reason = "no update window can open: the clock is not synchronized"
	f.reportOn("app", member.ProgramRunning, h)
	f.reportOn(fleetconfig.Component, member.ProgramRunning, h)
	w := f.warningsOf("window_unusable")
	require.Len(t, w, 1)
	require.Equal(t, "r01 cannot keep to an update window: the clock is not synchronized", w[0].Text)
	require.Contains(t, w[0].Next, "restart starlingd")
}

func TestAClosedWindowIsExplainedOnce(t *testing.T) {
	f := newFleet(order.Running, order.Canary)
	f.reportOn("app", member.ProgramRunning, member.Health{
		Release: f.View.Order.Rollout.Release.Digest, Running: release10, Phase: member.Staged, Reason: rollout.WindowReason(f.Now),
	})
	x := f.explain(t, "r01")
	require.Equal(t, []string{"window", "nothing", ""}, []string{x.Code, x.Next, x.Until})
}
