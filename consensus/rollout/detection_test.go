package rollout

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// The same plan gives different notes for small and large swarms, and never more than three.
func TestDetectionNotesDependOnTheSwarmSize(t *testing.T) {
	stage := func(s order.Stage, wave uint8, robots, limit int, soak, exposure time.Duration) StagePreview {
		var set member.Set
		for i := range robots {
			set = set.With(i + 1)
		}
		return StagePreview{Stage: s, Wave: wave, Robots: set, Limit: limit, Soak: soak, Exposure: exposure}
	}
	const h = time.Hour
	for _, tt := range []struct {
		name   string
		stages []StagePreview
		want   []string
	}{
		{"four robots", []StagePreview{
			stage(order.Canary, 0, 1, 0, 2*h, 20*h), stage(order.Wave, 1, 1, 0, h/2, 0), stage(order.Wave, 2, 2, 0, h/2, 0), stage(order.Soak, 0, 4, 0, 24*h, 0),
		}, []string{
			"canary: 1 robot soaking for 20h can detect faults that affect 95% of robots, or that occur every 6h40m on a robot; rarer faults can pass",
			"final soak: 4 robots soaking for 24h can detect faults that occur every 32h on a robot; rarer faults can pass",
		}},
		{"four hundred", []StagePreview{
			stage(order.Canary, 0, 20, 0, 2*h, 20*h), stage(order.Wave, 1, 38, 1, h/2, 0), stage(order.Wave, 2, 38, 1, h/2, 0),
			stage(order.Wave, 3, 76, 1, h/2, 0), stage(order.Wave, 4, 228, 1, h/2, 0), stage(order.Soak, 0, 400, 1, 24*h, 0),
		}, []string{
			"canary: 20 robots soaking for 2h can detect faults that affect 14% of robots, or that occur every 13h on a robot; rarer faults can pass",
			"wave 3: 76 robots soaking for 30m can detect faults that affect 6.1% of robots, or that occur every 8h on a robot; rarer faults can pass",
			"final soak: 400 robots soaking for 24h can detect faults that occur every 84 days on a robot; rarer faults can pass",
		}},
		{"on the bench", []StagePreview{stage(order.Canary, 0, 2, 0, 0, 0), stage(order.Wave, 1, 2, 2, 0, 0), stage(order.Soak, 0, 4, 0, 10*time.Second, 0)}, []string{
			"canary: 2 robots can detect faults that affect 77.7% of robots; rarer faults can pass",
			"final soak: 4 robots soaking for 10s can detect faults that occur every 13s on a robot; rarer faults can pass",
		}},
		{"one robot", []StagePreview{stage(order.Canary, 0, 1, 0, h, 0), stage(order.Soak, 0, 1, 0, 24*h, 0)}, []string{
			"final soak: 1 robot soaking for 24h can detect faults that occur every 8h on a robot; rarer faults can pass",
		}},
		{"no check can fail", []StagePreview{stage(order.Canary, 0, 1, 1, h, 0), stage(order.Soak, 0, 1, 1, h, 0)}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := &Preview{Stages: tt.stages, Robots: tt.stages[len(tt.stages)-1].Robots.Count()}
			require.Equal(t, tt.want, p.detectionNotes())
		})
	}
}

// TestDetectableMTBFMatchesPoissonLimits compares with the upper limits of a Poisson mean: 2.996
// without a failure, 4.744 with one.
func TestDetectableMTBFMatchesPoissonLimits(t *testing.T) {
	for failed, mean := range []float64{2.9957, 4.7439, 6.2958} {
		require.InEpsilon(t, 1000/mean, detectableMTBF(failed, 1000*time.Hour).Hours(), 1e-4, "%d", failed)
	}
}
