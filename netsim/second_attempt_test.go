package netsim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// cart-5 is not the canary of the second rollout, so it reports its old failure for a long time.
func TestAnEarlierFailureDoesNotStopTheNextRollout(t *testing.T) {
	slowtest.Skip(t)
	r := runScenario(t, `
name: second-attempt
about: A test.
duration: 7m
fleet: [{name: cart, count: 5}]
releases: [{version: "1.0", size: 4KiB, installed: true}, {version: "1.1", size: 4KiB}]
story:
  - {after: joined, ship: {version: "1.1", first: cart-5, waves: [100%]}}
  - {at: 4m, ship: {version: "1.1", first: cart-1, waves: [100%], prefetch: stage, max_failures: 0, allow_blocked: true, reason: loose cable}}
faults: [{at: 0s, for: 3m30s, pick: cart-5, behave: {as: crash-at-start, release: "1.1"}}]
expect: {active: "1.1"}
`, nil)
	require.Empty(t, r.report.Violations)
	require.Empty(t, r.report.Unmet)
	require.Greater(t, r.lastSwitch("1.1"), 4*time.Minute)
}

// The carried settings break another program. They must get a new trial, or the second rollout would miss that.
// The restart after the crash coincides with the rollback of the settings, so nav may start twice.
func TestCarriedSettingsAreTriedAgain(t *testing.T) {
	slowtest.Skip(t)
	r := runScenario(t, `
name: second-attempt
about: A test.
duration: 9m
fleet: [{name: cart, count: 5}]
releases:
  - {version: "1.0", size: 4KiB, installed: true}
  - {version: "1.1", size: 4KiB}
  - {version: "1", component: nav, size: 4KiB, installed: true, rejects: SPEED}
  - {version: "1", component: fleet-config, settings: [{name: SPEED, value: "1.2"}]}
story:
  - {after: joined, ship: {version: "1.1", with_config: fleet-config/1, first: cart-5, soak: 2m}}
  - {at: 5m, ship: {version: "1.1", with_config: fleet-config/1, first: cart-5, soak: 2m, allow_blocked: true, reason: once more}}
expect: {active: "1.0", reverted: ["1.1", fleet-config/1], except: no-needless-restart}
`, nil)
	require.Empty(t, r.report.Violations)
	require.Empty(t, r.report.Unmet)
	require.Greater(t, r.lastSwitch("1.1"), 5*time.Minute)
}
