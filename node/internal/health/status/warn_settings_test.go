package status

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/robot/robotconfig"
)

func TestStatusNamesTheSecretsToSealOrRotate(t *testing.T) {
	f := newFleet(order.Running, order.Canary)
	ntrip := &fleetconfig.Entry{Name: "NTRIP", Labels: map[string]string{"site": "north"}}
	key := &fleetconfig.Entry{Name: "KEY", Robot: "r07", Component: "nav"}
	f.Config = &robotconfig.ConfigReview{Outdated: []string{"r01", "r02"}, Stale: []fleetconfig.StaleSecret{
		{Entry: ntrip, Missing: []string{"r02"}, Exposed: []string{"r07"}}, {Entry: key, Exposed: []string{"r07"}},
	}}
	only := func(code string) [2]string {
		all := f.warningsOf(code)
		require.Len(t, all, 1)
		return [2]string{all[0].Text, all[0].Next}
	}
	require.Equal(t, [2]string{
		"rotate the secrets that a revoked or replaced computer (r07) can still decrypt: NTRIP (label site=north), KEY (robot r07, component nav)",
		"change each secret at the service that accepts it, then run: starling secret set NTRIP --only site=north && starling config apply",
	}, only("secrets_exposed"))
	require.Equal(t, [2]string{
		"these secrets are not sealed for r02, so the programs there lack them: NTRIP (label site=north)", "seal them: starling config apply",
	}, only("secrets_unsealed"))
	require.Equal(t, "the settings on r01 are those for an earlier name or earlier labels", only("settings_outdated")[0])

	f.Config.Stale, f.View.Order.Rollout.Component = f.Config.Stale[1:], fleetconfig.Component
	require.Regexp(t, "^wait for rollout 4 .*: starling config unset --all --only r07 &&", only("secrets_exposed")[1])
	require.Empty(t, f.warningsOf("secrets_unsealed"))

	f.Config = &robotconfig.ConfigReview{Version: "3", Err: errors.New("no reachable member has the image")}
	require.Contains(t, only("settings_unchecked")[0], "no reachable member")
}
