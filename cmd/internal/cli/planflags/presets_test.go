package planflags

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
)

func TestDefaultsSuitIntermittentPower(t *testing.T) {
	plan := func(level uint, intermittent bool, args ...string) *rollout.Plan {
		k := Preset("")
		require.NoError(t, k.Cmd.ParseFlags(args))
		k.swarm = &node.Status{IntermittentPower: intermittent, Order: &node.OrderView{Level: level}}
		p, err := k.Plan(time.Now())
		require.NoError(t, err)
		return p
	}
	require.Equal(t, rollout.DefaultPlan().CanaryGate, plan(rollout.IntermittentLevel, false).CanaryGate)
	require.Equal(t, rollout.Gate{SoakSeconds: 900, OnFail: rollout.Revert}, plan(rollout.IntermittentLevel, true).CanaryGate)
	require.Equal(t, rollout.Gate{SoakSeconds: 3600, OnFail: rollout.Revert}, plan(rollout.IntermittentLevel, true, "--soak=1h").CanaryGate)
	require.EqualValues(t, 60, plan(rollout.IntermittentLevel, true, "--quick").CanaryGate.SoakSeconds)

	require.EqualValues(t, 7200, plan(rollout.IntermittentLevel, true).InstallDeadlineSeconds)
	require.EqualValues(t, 30, plan(rollout.WindowLevel, true, "--quick").InstallDeadlineSeconds)
	require.EqualValues(t, 600, plan(rollout.WindowLevel, true, "--install-deadline=10m").InstallDeadlineSeconds)
}
