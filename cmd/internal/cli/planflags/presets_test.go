package planflags

import (
	"strconv"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

func TestSettingsTakeWellUnderAnHour(t *testing.T) {
	plan := func(args ...string) *rollout.Plan {
		k := &Flags{}
		k.Define(&cobra.Command{})
		k.ForSettings()
		require.NoError(t, k.Cmd.ParseFlags(args))
		p, err := k.Plan(time.Now())
		require.NoError(t, err)
		p.Release = manifest.Ref{Version: "1", Counter: 1, Digest: manifest.Sum(nil)}
		return p
	}
	for _, robots := range []int{5, 1000} {
		x := rollout.Extract{Strata: make([]byte, robots), Table: []rollout.Stratum{{Variant: "all"}}}
		var e order.Electorate
		for i := range robots {
			key := manifest.Sum([]byte(strconv.Itoa(i)))
			x.Keys = append(x.Keys, key[:]...)
			if x.Robots = x.Robots.With(i); i < 5 {
				e.Voters = append(e.Voters, order.Voter{Member: member.Index(i), Key: envelope.Key(key)})
			}
		}
		p, err := rollout.NewPreview(plan(), x, e)
		require.NoError(t, err)
		require.Less(t, p.Earliest, 35*time.Minute)
		require.NotZero(t, p.Canaries.Count())
	}
	require.Equal(t, rollout.Gate{SoakSeconds: 3600, OnFail: rollout.Revert}, plan("--soak=1h").CanaryGate)
	require.EqualValues(t, 72*3600, plan("--careful").SoakGate.SoakSeconds)
}

func TestDefaultsSuitIntermittentPower(t *testing.T) {
	plan := func(level uint, intermittent bool, args ...string) *rollout.Plan {
		k := &Flags{}
		k.Define(&cobra.Command{})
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
