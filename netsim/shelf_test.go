package netsim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// Each pair of drones is on for 30 seconds, and the laptop comes into range only for the last 12. Gossip
// alone retries an offline member too rarely for that.
const briefShiftsScenario = `
name: brief-shifts
about: A test.
seed: 5
duration: 8m
fleet: [{name: drone, count: 16}]
releases: [{version: "1.0", size: 4KiB, installed: true}, {version: "1.1", size: 4KiB}]
story:
  - {at: 1m, voters: {pick: operator}}
  - {at: 90s, ship: {version: "1.1", soak: 1s, waves: [100%]}}
  - {at: 4m, rollback: {}}
faults:
  - {from: 3m, pick: drone, shifts: {size: 2, length: 30s, silent: true}}
  - {from: 3m59s, every: 30s, for: 18s, partition: {groups: [operator]}}
expect: {active: "1.0", reverted: "1.1"}
`

func TestDronesFindTheLaptopWithinABriefShift(t *testing.T) {
	slowtest.Skip(t)
	r := runScenario(t, briefShiftsScenario, nil)
	require.Empty(t, r.report.Violations)
	require.Empty(t, r.report.Unmet)
}
