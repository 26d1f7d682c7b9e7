package netsim

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// A passing run reports the steps and faults of its scenario that had no effect.
func TestReportListsStepsAndFaultsWithoutEffect(t *testing.T) {
	slowtest.Skip(t)
	s := runScenario(t, small+`
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, soak: 2s, waves: [100%], batch: 2}}
  - {after: rolled-back 1.1, halt: too late}
  - {clear: later still}
faults:
  - {when: in-quarantine 1.1, pick: cart-1, crash: {}}
  - {at: 1m, pick: phase=fetching, crash: {}}
  - {at: 1s, pick: cart-2 cart-3, crash: {step: app/reverting}}
  - {at: 1s, pick: cart-3, crash: {step: app/trial, restart: 1s}}
  - {at: 50s, for: 5s, partition: {circle: {center: [0, 0], radius: 9000}}}
  - {at: 50s, for: 5s, partition: {groups: [cart-1]}}
  - {at: 50s, for: 5s, pick: cart-1, loss: {rate: 1%, to: running=1.0}}
expect: {active: "1.1"}
`, nil)
	r := s.report
	require.True(t, r.OK(), r.Why())
	require.Equal(t, []string{
		`story[1] (halt) was not completed: the event "rolled-back 1.1" did not occur`,
		`story[2] (clear) was not completed: the previous step did not finish`,
	}, r.Untold)
	require.Equal(t, []string{
		`faults[0] (crash) never started: the event "in-quarantine 1.1" did not occur`,
		`faults[1] (crash) had no effect: none of the selected machines was available at that time`,
		`faults[4] (partition) had no effect: none of the selected machines was available at that time`,
		`faults[6] (loss) had no effect: none of the selected machines was available at that time`,
		`cart-2 was set to crash at step app/reverting, but never reached that step`,
		`cart-3 was set to crash at step app/reverting, but never reached that step`,
	}, r.Idle)
	require.NotEmpty(t, s.first("cart-3", "crash", "node crashes"), "the step that it did come to")

	var b bytes.Buffer
	require.NoError(t, Text(&b, []*Report{r}))
	require.Contains(t, b.String(), "did not happen: story[1] (halt)")
	require.Contains(t, b.String(), "but some steps, faults or settings had no effect")
	b.Reset()
	require.NoError(t, Text(&b, []*Report{r, r, {}}))
	require.Contains(t, b.String(), "did not happen in 2 of 3 runs: faults[0] (crash)")
	b.Reset()
	require.NoError(t, HTML(&b, s.scenario, []*Report{r}))
	require.Contains(t, b.String(), "Steps, faults and settings without effect")
}
