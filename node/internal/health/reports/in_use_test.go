package reports

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestHoursInUse(t *testing.T) {
	u := hoursInUse{}
	report := func(version string, healthy uint32) *member.Health {
		return &member.Health{Component: "app", Running: manifest.Sum([]byte(version)), Healthy: healthy}
	}
	require.Zero(t, u.add(report("1.0", 100), false), "on its charger")
	require.EqualValues(t, 50, u.add(report("1.0", 150), true))
	require.EqualValues(t, 50, u.add(report("1.0", 400), false))
	require.EqualValues(t, 60, u.add(report("1.0", 410), true))
	require.EqualValues(t, 5, u.add(report("1.0", 5), true), "a failed probe restarts it")
	require.EqualValues(t, 30, u.add(report("1.1", 30), true), "another release begins anew")
	other := report("1.1", 7)
	other.Component = "maps"
	require.EqualValues(t, 7, u.add(other, true))
	require.EqualValues(t, 31, u.add(report("1.1", 31), true))
}
