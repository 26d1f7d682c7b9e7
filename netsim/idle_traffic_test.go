package netsim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// In an idle swarm, members, voters and the leader send little traffic.
func TestASwarmAtRestIsQuiet(t *testing.T) {
	slowtest.Skip(t)
	s := runScenario(t, `
name: quiet
about: Nobody does anything.
seed: 5
duration: 21m
world: {profile: lan}
fleet: [{name: cart, count: 9}]
releases: [{version: "1.0", size: 64KiB}]
story: [{at: 1259s, leave: operator}]
`, nil)
	most := map[string]float64{"member": 3_000, "voter": 15_000, "leader": 40_000}
	require.Len(t, s.report.Rest, 3, "leaders %v, voters %v", s.report.Leaders, s.report.Voters)
	for _, r := range s.report.Rest {
		require.Positive(t, r.Median, r.Role)
		require.Less(t, r.Median, most[r.Role], "%s: %v", r.Role, r.Classes)
		require.Positive(t, r.Connections, r.Role)
		require.Less(t, r.Connections, 16, r.Role)
	}
}
