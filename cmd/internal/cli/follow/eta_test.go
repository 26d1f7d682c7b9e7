package follow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func at(seconds float64) time.Time {
	return time.Unix(1_000_000, 0).Add(time.Duration(seconds * float64(time.Second)))
}

func TestEstimate(t *testing.T) {
	const s = time.Second
	type report struct {
		second float64
		done   int64
	}
	for name, tt := range map[string]struct {
		reports []report
		now     float64
		want    estimate
	}{
		"no report":                    {nil, 500, estimate{}},
		"one report":                   {[]report{{0, 100}}, 5, estimate{}},
		"steady":                       {[]report{{0, 100}, {5, 150}, {10, 200}}, 10, estimate{Rate: 10, Left: 80 * s}},
		"counts down between reports":  {[]report{{0, 100}, {5, 150}}, 9, estimate{Rate: 10, Left: 81 * s}},
		"reused data is not a rate":    {[]report{{0, 0}, {2, 900}}, 2, estimate{}},
		"rate after reused data":       {[]report{{0, 0}, {2, 900}, {7, 910}}, 7, estimate{Rate: 2, Left: 45 * s}},
		"the same report seen again":   {[]report{{0, 100}, {2, 120}, {2.9, 120}}, 3, estimate{Rate: 10, Left: 87 * s}},
		"a report without progress":    {[]report{{0, 100}, {5, 150}, {10, 150}}, 10, estimate{Rate: 5, Left: 170 * s}},
		"a burst of delayed reports":   {[]report{{0, 100}, {0.01, 200}, {0.02, 300}}, 1, estimate{}},
		"an old rate is forgotten":     {[]report{{0, 1}, {10, 500}, {20, 510}, {30, 520}, {40, 530}}, 40, estimate{Rate: 1, Left: 470 * s}},
		"overdue":                      {[]report{{0, 800}, {2, 990}}, 6, estimate{Rate: 95}},
		"stalled":                      {[]report{{0, 100}, {3, 150}, {18, 150}}, 19, estimate{Stalled: 16 * s}},
		"stalled without reports":      {[]report{{0, 100}, {3, 150}}, 63, estimate{Stalled: 60 * s}},
		"never started":                {[]report{{0, 0}, {60, 0}}, 101, estimate{Stalled: 101 * s}},
		"rare reports are not a stall": {[]report{{0, 100}, {60, 160}}, 150, estimate{Rate: 1, Left: 750 * s}},
		"resumed after a stall":        {[]report{{0, 100}, {3, 150}, {600, 160}, {605, 260}}, 605, estimate{Rate: 20, Left: 37 * s}},
		"restarted":                    {[]report{{0, 100}, {5, 600}, {10, 50}}, 10, estimate{}},
		"the clock was set back":       {[]report{{10, 100}, {15, 150}, {5, 200}}, 5, estimate{}},
	} {
		t.Run(name, func(t *testing.T) {
			var e estimator
			for _, r := range tt.reports {
				e.Observe(at(r.second), r.done)
			}
			require.Equal(t, tt.want, e.Estimate(at(tt.now), 1000))
		})
	}
}

func TestSamplesAreBounded(t *testing.T) {
	var e estimator
	for i := range int64(10_000) {
		e.Observe(at(float64(i)/10), i)
		require.LessOrEqual(t, len(e.samples), int(rateWindow/resolution)+2)
	}
	require.InDelta(t, 10, e.Estimate(at(1000), 20_000).Rate, 0.01)
}
