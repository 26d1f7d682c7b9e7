package planning

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/operator"
)

func TestFormatEarliestCompletion(t *testing.T) {
	now := time.Date(2026, 12, 21, 20, 15, 0, 0, time.Local) // a Monday
	for _, tt := range []struct {
		takes time.Duration
		inUse bool
		want  string
	}{
		{2*time.Minute + 20*time.Second, false, "at least 2m20s"},
		{23 * time.Hour, false, "at least 23h"},
		{24 * time.Hour, false, "at least 1 day (until Tuesday, 2026-12-22 20:15)"},
		{26*time.Hour + 46*time.Minute, false, "at least 1 day 3 hours (until Tuesday, 2026-12-22 23:01)"},
		{49 * time.Hour, false, "at least 2 days 1 hour (until Wednesday, 2026-12-23 21:15)"},
		{8 * time.Hour, true, "at least 8h of working time"},
		{26*time.Hour + 46*time.Minute, true, "at least 26h46m of working time (4 working days of 8 hours)"},
	} {
		require.Equal(t, tt.want, formatEarliest(tt.takes, tt.inUse, now))
	}
}

func TestEarliestNamesATransferThatTakesLonger(t *testing.T) {
	slow := operator.Cost{Limit: 100 << 10, MinSeconds: 10_485}
	require.Equal(t, ", but the transfer takes at least 2h55m", transferCaveat(5*time.Minute, &slow))
	require.Empty(t, transferCaveat(4*time.Hour, &slow))
	measured := operator.Cost{Rate: 100 << 10, Links: 1, Seconds: 11_535}
	require.Equal(t, ", but the transfer takes about 3h12m", transferCaveat(5*time.Minute, &measured))
	unknown := operator.Cost{Shared: true}
	require.Empty(t, transferCaveat(0, &unknown))
}

// If only working time counts, a plan may expire before its last robots can update.
func TestWarningIfThePlanExpiresBeforeItsWorkingDaysEnd(t *testing.T) {
	plan := &rollout.Plan{Created: 1000, Expires: 1000 + 3*24*3600, Choice: rollout.Choice{InUse: true}}
	p := func(opens time.Duration) *rollout.Preview {
		return &rollout.Preview{Stages: []rollout.StagePreview{{Stage: order.Canary}, {Stage: order.Wave, Opens: opens}, {Stage: order.Soak, Opens: 100 * time.Hour}}}
	}
	require.Empty(t, expiryWarning(plan, p(31*time.Hour)))
	require.Equal(t, "the plan may expire too early: the last robots update after at least 4 working days of 8 hours, but the plan expires after 3 days; use --expires 8d", expiryWarning(plan, p(33*time.Hour)))
	plan.Choice.InUse = false
	require.Empty(t, expiryWarning(plan, p(33*time.Hour)))
}
