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
		{func(p *Plan) { p.Component = "No" }, "names no release"},
		{func(p *Plan) { p.Release = manifest.Ref{} }, "names no release"},
		{func(p *Plan) { p.Release.Version = "" }, "names no release"},
		{func(p *Plan) { p.Release.Counter = 0 }, "names no release"},
		{func(p *Plan) { p.From = p.Release }, "what it starts from"},
		{func(p *Plan) { p.Expires = p.Created }, "expires before"},
		{func(p *Plan) { p.CanaryPermille = 1001 }, "above 1000"},
		{func(p *Plan) { p.BatchPermille = 1001 }, "above 1000"},
		{func(p *Plan) { p.BatchPermille, p.BatchMax = 0, 0 }, "no batch"},
		{func(p *Plan) { p.Waves = []uint16{500} }, "the last 1000"},
		{func(p *Plan) { p.Waves = []uint16{0, 1000} }, "do not rise"},
		{func(p *Plan) { p.Waves = []uint16{500, 500, 1000} }, "do not rise"},
		{func(p *Plan) { p.Waves = make([]uint16, MaxWaves+1); p.Waves[MaxWaves] = 1000 }, "rising shares"},
		{func(p *Plan) { p.CanaryGate.MaxFailuresPermille = 1001 }, "check of canary"},
		{func(p *Plan) { p.WaveGate.OnFail = Advance }, "check of wave"},
		{func(p *Plan) { p.SoakGate.OnPass = Revert }, "check of final watch"},
		{func(p *Plan) { p.MinHealthySeconds = 0 }, "must exceed min_healthy"},
		{func(p *Plan) { p.HealthyDeadlineSeconds = p.MinHealthySeconds }, "must exceed min_healthy"},
		{func(p *Plan) { p.SilenceDeadlineSeconds = p.HealthyDeadlineSeconds }, "must exceed healthy_deadline"},
		{func(p *Plan) { p.InstallDeadlineSeconds = 0 }, "deferred at once"},
		{func(p *Plan) { p.Prefetch = FetchAll + 1 }, "prefetch"},
		{func(p *Plan) { p.OnOperatorLost = Revert }, "on_operator_lost"},
		{func(p *Plan) { p.OnOperatorLost = FinishHold + 1 }, "on_operator_lost"},
		{func(p *Plan) { p.Floors = make([]Floor, MaxFloors+1) }, "floors"},
		{func(p *Plan) { p.Reason = strings.Repeat("r", 201) }, "above 200 bytes"},
		{func(p *Plan) { p.Waived = strings.Repeat("r", 201) }, "above 200 bytes"},
		{func(p *Plan) { p.Floors[0].Label = "" }, "floor for"},
		{func(p *Plan) { p.Floors[0].Value = "" }, "floor for"},
		{func(p *Plan) { p.DespiteQuarantine = true }, "needs a reason"},
	} {
		p := good()
		c.bend(p)
		err := p.Check()
		require.ErrorIs(t, err, ErrPlan, c.says)
		require.ErrorContains(t, err, c.says)
	}
}
