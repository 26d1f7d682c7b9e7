package netsim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// The drones are on for 20 seconds each. Two drones that have found each other retry the other members
// only every 30 seconds, so they must look for the laptop first.
const briefShiftsScenario = `
name: brief-shifts
about: A test.
seed: 5
duration: 14m
fleet: [{name: drone, count: 24}]
releases: [{version: "1.0", size: 64KiB, installed: true}, {version: "1.1", size: 64KiB}]
story:
  - {at: 1m, voters: {pick: operator}}
  - {at: 2m, ship: {version: "1.1", soak: 1s, waves: [100%]}}
  - {at: 10m, rollback: {}}
faults: [{from: 5m, pick: drone, shifts: {size: 2, length: 20s, silent: true}}]
expect: {active: "1.0", reverted: "1.1"}
`

func TestDronesFindTheLaptopWithinABriefShift(t *testing.T) {
	slowtest.Skip(t)
	r := runScenario(t, briefShiftsScenario, nil)
	require.Empty(t, r.report.Violations)
	require.Empty(t, r.report.Unmet)
}
