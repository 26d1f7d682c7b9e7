package rollout

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// The same plan gives different notes for small and large swarms, and never more than three.
func TestWhatChecksShow(t *testing.T) {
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
			"canary: 1 robot watched for 20h shows faults that hit 95 % of robots, or a robot every 6h40m; rarer ones can pass",
			"final watch: 4 robots watched for 24h show faults that hit a robot every 32h; rarer ones can pass",
		}},
		{"four hundred", []StagePreview{
			stage(order.Canary, 0, 20, 0, 2*h, 20*h), stage(order.Wave, 1, 38, 1, h/2, 0), stage(order.Wave, 2, 38, 1, h/2, 0),
			stage(order.Wave, 3, 76, 1, h/2, 0), stage(order.Wave, 4, 228, 1, h/2, 0), stage(order.Soak, 0, 400, 1, 24*h, 0),
		}, []string{
			"canary: 20 robots watched for 2h show faults that hit 14 % of robots, or a robot every 13h; rarer ones can pass",
			"wave 3: 76 robots watched for 30m show faults that hit 6.1 % of robots, or a robot every 8h; rarer ones can pass",
			"final watch: 400 robots watched for 24h show faults that hit a robot every 84 days; rarer ones can pass",
		}},
		{"on the bench", []StagePreview{stage(order.Canary, 0, 2, 0, 0, 0), stage(order.Wave, 1, 2, 2, 0, 0), stage(order.Soak, 0, 4, 0, 10*time.Second, 0)}, []string{
			"canary: 2 robots show faults that hit 77.7 % of robots; rarer ones can pass",
			"final watch: 4 robots watched for 10s show faults that hit a robot every 13s; rarer ones can pass",
		}},
		{"one robot", []StagePreview{stage(order.Canary, 0, 1, 0, h, 0), stage(order.Soak, 0, 1, 0, 24*h, 0)}, []string{
			"final watch: 1 robot watched for 24h shows faults that hit a robot every 8h; rarer ones can pass",
		}},
		{"no check can fail", []StagePreview{stage(order.Canary, 0, 1, 1, h, 0), stage(order.Soak, 0, 1, 1, h, 0)}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := &Preview{Stages: tt.stages, Robots: tt.stages[len(tt.stages)-1].Robots.Count()}
			require.Equal(t, tt.want, p.detectionNotes())
		})
	}
}

// TestBetween compares with the upper limits of a Poisson mean: 2.996 without a failure, 4.744 with one.
func TestBetween(t *testing.T) {
	for failed, mean := range []float64{2.9957, 4.7439, 6.2958} {
		require.InEpsilon(t, 1000/mean, detectableMTBF(failed, 1000*time.Hour).Hours(), 1e-4, "%d", failed)
	}
}
