package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/netsim"
)

func TestForecastStartsAfterTheAwaitedResult(t *testing.T) {
	r := &netsim.Report{
		Rollouts:   []netsim.RolloutResult{{Release: "1.1", Steps: []netsim.Step{{At: 100, Stage: "sim"}, {At: 104, Stage: "hil"}, {At: 110, Stage: "canary"}}}},
		Completion: []netsim.Completion{{Release: "1.0", For: 4}, {Release: "1.1", For: 2}},
		Curve:      []netsim.CurvePoint{{At: 9, Release: "1.0", Robots: 4}, {At: 120, Release: "1.1", Robots: 1}, {At: 130, Release: "1.1", Robots: 2}},
	}
	a, ok := adoptionCurveOf(r, "1.1", true)
	require.True(t, ok)
	require.Equal(t, adoptionCurve{{10, 0.25}, {20, 0.5}}, a)
	a, _ = adoptionCurveOf(r, "1.1", false)
	require.Equal(t, adoptionCurve{{20, 0.25}, {30, 0.5}}, a)

	r.Rollouts[0].Steps = r.Rollouts[0].Steps[:1]
	_, ok = adoptionCurveOf(r, "1.1", true)
	require.False(t, ok, "it still waits")
	_, ok = adoptionCurveOf(&netsim.Report{Died: "out of luck"}, "1.1", true)
	require.False(t, ok)
}

func TestForecastBandsFollowTheQuantiles(t *testing.T) {
	for _, unit := range []float64{0.01, 1, 1.99, 86400} {
		var runs []adoptionCurve
		for i := 1; i <= 10; i++ {
			runs = append(runs, adoptionCurve{{float64(i) * unit, 1}})
		}
		all := bands(runs)
		require.LessOrEqual(t, len(all), viewmodel.MaxForecastPoints, unit)
		require.Equal(t, 1.0, all[len(all)-1].Low, unit)
		for _, b := range all { // High rises after two of ten runs, Median after six, Low after all
			require.Equal(t, []bool{b.Seconds >= 2*unit, b.Seconds >= 6*unit, b.Seconds >= 10*unit}, []bool{b.High == 1, b.Median == 1, b.Low == 1}, "%v: %v", unit, b)
		}
	}
}
