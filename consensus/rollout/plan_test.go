package rollout

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// TestPlanCheckRefuses makes a valid plan invalid in every possible way.
func TestPlanCheckRefuses(t *testing.T) {
	good := func() *Plan {
		p := DefaultPlan()
		p.Swarm, p.Release, p.Created, p.Expires = swarmID, ref("1.1.0", 2), epoch0, epoch0+86400
		p.Floors = []Floor{{Label: "site", Value: "north", MinAvailable: 1}}
		return &p
	}
	require.NoError(t, good().Check())
	for _, c := range []struct {
		bend func(*Plan)
		says string
	}{
		{func(p *Plan) { p.Component = "No" }, "no release is named"},
		{func(p *Plan) { p.Release = manifest.Ref{} }, "no release is named"},
		{func(p *Plan) { p.Release.Version = "" }, "no release is named"},
		{func(p *Plan) { p.Release.Counter = 0 }, "no release is named"},
		{func(p *Plan) { p.From = p.Release }, "already the active release"},
		{func(p *Plan) { p.Expires = p.Created }, "not after the creation time"},
		{func(p *Plan) { p.CanaryPermille = 1001 }, "must not exceed 1000"},
		{func(p *Plan) { p.BatchPermille = 1001 }, "must not exceed 1000"},
		{func(p *Plan) { p.BatchPermille, p.BatchMax = 0, 0 }, "the batch size is missing"},
		{func(p *Plan) { p.Waves = []uint16{500} }, "end with 1000"},
		{func(p *Plan) { p.Waves = []uint16{0, 1000} }, "shares must increase"},
		{func(p *Plan) { p.Waves = []uint16{500, 500, 1000} }, "shares must increase"},
		{func(p *Plan) { p.Waves = make([]uint16, MaxWaves+1); p.Waves[MaxWaves] = 1000 }, "increasing shares"},
		{func(p *Plan) { p.CanaryGate.MaxFailuresPermille = 1001 }, "for the canary stage"},
		{func(p *Plan) { p.WaveGate.OnFail = Advance }, "for the wave stage"},
		{func(p *Plan) { p.SoakGate.OnPass = Revert }, "for the final soak stage"},
		{func(p *Plan) { p.MinHealthySeconds = 0 }, "must be longer than min_healthy"},
		{func(p *Plan) { p.HealthyDeadlineSeconds = p.MinHealthySeconds }, "must be longer than min_healthy"},
		{func(p *Plan) { p.SilenceDeadlineSeconds = p.HealthyDeadlineSeconds }, "must be longer than healthy_deadline"},
		{func(p *Plan) { p.InstallDeadlineSeconds = 0 }, "deferred immediately"},
		{func(p *Plan) { p.Prefetch = FetchAll + 1 }, "prefetch"},
		{func(p *Plan) { p.OnOperatorLost = Revert }, "on_operator_lost"},
		{func(p *Plan) { p.OnOperatorLost = FinishHold + 1 }, "on_operator_lost"},
		{func(p *Plan) { p.Floors = make([]Floor, MaxFloors+1) }, "floors"},
		{func(p *Plan) { p.Reason = strings.Repeat("r", 201) }, "longer than 200 bytes"},
		{func(p *Plan) { p.Waived = strings.Repeat("r", 201) }, "longer than 200 bytes"},
		{func(p *Plan) { p.Floors[0].Label = "" }, "in an availability floor"},
		{func(p *Plan) { p.Floors[0].Value = "" }, "in an availability floor"},
		{func(p *Plan) { p.DespiteQuarantine = true }, "requires a reason"},
		{func(p *Plan) { p.SettingsFrom = ref("1", 1) }, "no release of the settings"},
		{func(p *Plan) { p.Settings = ref("1", 1) }, "require format 6"},
		{func(p *Plan) { p.IncludeSettings(ref("1", 1), ref("2", 2)) }, "not newer than the active settings"},
		{func(p *Plan) { p.Settings, p.Component = ref("1", 1), "agent" }, "agent cannot include settings"},
		{func(p *Plan) { p.Settings, p.Choice.Only = ref("1", 1), setOf(1) }, "some robots cannot include settings"},
		{func(p *Plan) { p.Settings, p.From = ref("1", 1), ref("2.0.0", 3) }, "older release cannot include settings"},
	} {
		p := good()
		c.bend(p)
		err := p.Check()
		require.ErrorIs(t, err, ErrPlan, c.says)
		require.ErrorContains(t, err, c.says)
	}
}
