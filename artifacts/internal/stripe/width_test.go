package stripe

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLaneCountWithoutBBR(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		minRTT, rtt time.Duration
		lossTicks   uint8
		full        bool // more lanes add no throughput
		senders     int
		want        int
	}{
		"random loss":             {60 * ms, 65 * ms, 0xff, false, 1, maxLossBasedLanes},
		"shared with others":      {60 * ms, 65 * ms, 0xff, false, 4, nodeLossBasedLanes / 4},
		"random loss with jitter": {40 * ms, 120 * ms, 0xff, false, 1, maxLossBasedLanes},
		"overflow on a LAN":       {1 * ms, 40 * ms, 0xff, true, 1, 1},
		"occasional overflow":     {60 * ms, 105 * ms, 0x11, true, 1, 1},
		"steady overflow":         {60 * ms, 105 * ms, 0xff, true, 1, 4},
	} {
		w, now := width{want: 1, lossBased: true}, time.Unix(1000, 0)
		p := path{minRTT: c.minRTT, rtt: c.rtt, packets: 1000, retransmitted: 20, lossTicks: c.lossTicks}
		for range 100 {
			now = now.Add(slowTick)
			if p.acked = (meter{peak: 1e5, at: now}); !c.full {
				p.acked.peak *= float64(w.want)
			}
			w.grow(now, &p, w.want, true, c.senders, maxEndpointLanes)
		}
		require.Equal(t, c.want, w.want, name)
	}
}

func TestHeavyLossOpensAllLanesInOneStep(t *testing.T) {
	for name, c := range map[string]struct {
		lossBased     bool
		retransmitted int64
		senders, want int
	}{
		"light loss":           {true, 20, 4, 4},
		"heavy loss":           {true, 100, 4, nodeLossBasedLanes / 4},
		"light loss, with BBR": {false, 20, 4, nodeBBRLanes / 4},
		"heavy loss, with BBR": {false, 100, 4, nodeHeavyLossBBRLanes / 4},
	} {
		w := width{want: 1, lossBased: c.lossBased}
		p := path{minRTT: 60 * time.Millisecond, rtt: 65 * time.Millisecond, packets: 1000, retransmitted: c.retransmitted}
		require.True(t, w.grow(time.Unix(1000, 0), &p, 1, true, c.senders, maxEndpointLanes), name)
		require.Equal(t, c.want, w.want, name)
	}
}
