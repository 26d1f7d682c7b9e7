package netsim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// A metered robot passes one rollout and fails the next, so its reports must reach the voter. It then
// stays idle with a failure in its report, while other members could pull from it.
func TestAMeteredRobotTakesPartAndThenIdlesCheaply(t *testing.T) {
	slowtest.Skip(t)
	r := runScenario(t, `
name: metered
about: A test.
duration: 21m
to_the_end: true
world: {voters: {count: 1, prefer: cart}}
fleet:
  - {name: cart, count: 2}
  - {name: rover, model: rover, radio: lte, metered: true}
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 64KiB}
  - {version: "1.2", size: 64KiB, behaviour: fails-on rover}
story:
  - {after: joined + 30s, ship: {version: "1.1", waves: [100%]}}
  - {after: done 1.1, ship: {version: "1.2", waves: [100%], first: rover}}
expect: {active: "1.1", reverted: "1.2", metered_per_month: 150MB}
`, nil)
	require.Empty(t, r.report.Unmet)
}
