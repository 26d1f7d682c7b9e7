package netsim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// One voter and two robots keep these runs short.
const twoCarts = `
name: two-carts
about: A test.
duration: 5m
until_stable: true
world: {voters: {count: 1}}
fleet: [{name: cart, count: 2}]
releases: [{version: "1.0", size: 8KiB}, {version: "1.1", size: 8KiB}, {version: "1.2", size: 8KiB}]
`

func TestStepsAreRefusedLikeTheirCommands(t *testing.T) {
	s := runScenario(t, twoCarts+`
story:
  - {after: joined, timeout: 1m, ship: {version: "1.1", soak: 2s, hold_after: canary}}
  - {after: held 1.1, rotate: routine, timeout: 30s}
  - {ship: {version: "1.2"}, timeout: 1s}
  - {rollback: {reason: wrong}}
  - {after: rolled-back 1.1 + 2s, pause: late, timeout: 20s}
  - {rollback: {reason: again}, timeout: 1s}
  - {ship: {version: "1.1"}, timeout: 1s}
  - {ship: {version: "1.2", canary_max_failures: 1}, timeout: 1s}
`, nil)
	for _, refusal := range []string{
		"rotate: cannot change keys now", "a component can have only one rollout at a time", "pause: nothing to pause",
		"rollback: nothing to roll back", "is blocked because it was rolled back", "must be lower than the number of canaries",
	} {
		s.first("operator", "step-failed", refusal)
	}
	require.Equal(t, []string{"rollback", "ship"}, s.report.Reached["step"])
	require.Contains(t, s.report.Reached["guard"], "rotate-refused")
	require.Contains(t, s.report.Reached["invariant"], "permitted-switch")
	require.NotContains(t, s.report.Reached["invariant"], "one-generation")
	require.Empty(t, s.report.Violations)
}

func TestCanaryKeepsItsReleaseAfterAStolenKeyEndsTheRollout(t *testing.T) {
	s := runScenario(t, twoCarts+`
story:
  - {after: joined, ship: {version: "1.1", soak: 2s, hold_after: canary}}
  - {after: held 1.1, rotate: theft, stolen: true}
  - {after: leader + 10s, halt: with the new key}
faults: [{when: done 1.1, timeout: 1m, pick: cart-1, out_of_memory: {}}]
`, nil)
	require.Empty(t, s.report.Untold)
	require.Len(t, s.report.Rollouts[0].Touched, 1)
	require.Contains(t, s.report.Reached["invariant"], "one-generation")
	require.Equal(t, []string{"out_of_memory"}, s.report.Reached["fault"], "the fault starts at its timeout")
	require.Less(t, s.report.Virtual, 200.0, "the run ends early only if converges-after-heal is satisfied")
}

func TestOperatorsShipWithdrawRestoreAndRemove(t *testing.T) {
	s := runScenario(t, twoCarts+`
operators: [{name: laptop}, {name: second}, {name: job, ci: true}]
story:
  - {after: joined, backup: laptop}
  - {by: job, ship: {version: "1.2", soak: 2s}}
  - {after: done 1.2 + 2s, by: second, withdraw: "1.2", timeout: 1m}
  - {by: second, withdraw: "1.0"}
  - {restore: laptop}
  - {after: leader + 20s, remove_operator: second}
  - {ship: {version: "1.1", soak: 2s}}
expect: {active: "1.1"}
`, nil)
	require.Empty(t, s.report.Unmet)
	require.Empty(t, s.report.Violations)
	require.Len(t, s.report.Untold, 1)
	s.first("second", "step-failed", "1.2 is the active release")
	v := s.observer.seen[s.machineNamed("cart-2")].view
	require.Nil(t, v.Roster.ByID("laptop"), "the restored laptop revokes the lost one")
	require.Nil(t, v.Roster.ByID("second"))
	require.Len(t, v.Trust.WithdrawnReleases(), 1)
	require.EqualValues(t, 3, v.Order.Component("app").Active.Counter, "counters follow the order of publication")
}
