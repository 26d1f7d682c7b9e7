package delay

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

// onMesh returns the limiter of a robot that has local peers on a shared channel.
func onMesh(downloaders int, rtt time.Duration) Limiter {
	l := Limiter{Strict: true, Shared: true, Downloaders: downloaders}
	l.Local(tcpinfo.Stats{MinRTT: rtt})
	return l
}

func TestACrowdFillsTheChannelWithFewerWaitingSenders(t *testing.T) {
	channel := link{capacity: constant(10), rtt: 24 * ms, maxQueue: 100 * ms, senders: 70}
	_, _, unaware := channel.run(onMesh(0, channel.rtt))
	used, _, waiting := channel.run(onMesh(70, channel.rtt))
	require.Greater(t, used, 0.9)
	require.Less(t, waiting, 0.8*unaware)
}

// Pauses cannot remove jitter, so they must have a limit.
func TestACrowdKeepsItsSmallestWindowsDespiteJitter(t *testing.T) {
	channel := link{capacity: constant(10), rtt: 24 * ms, maxQueue: 100 * ms, jitter: 150 * ms, senders: 70}
	used, _, _ := channel.run(onMesh(70, channel.rtt))
	least := crowdWindows * minWindow / (channel.rtt + channel.jitter).Seconds()
	require.Greater(t, used*channel.capacity(0), least)
}

func TestOnlyALocalCrowdOnASharedChannelPauses(t *testing.T) {
	own, distant := onMesh(70, 24*ms), Limiter{Strict: true, Shared: true, Downloaders: 70}
	own.Shared = false
	for name, c := range map[string]struct {
		Limiter
		pauses bool
	}{
		"crowd":           {onMesh(70, 24*ms), true},
		"few downloaders": {onMesh(crowdWindows, 24*ms), false},
		"own link":        {own, false},
		"distant peers":   {distant, false},
	} {
		now := report(time.Unix(1000, 0), func(now time.Time, s tcpinfo.Stats) {
			s.Unacked = minWindow
			c.Observe(now, "peer", with(s, 24*ms, 120*ms))
		})
		c.Observe(now, "peer", with(tcpinfo.Stats{}, 24*ms, 120*ms))
		require.Zero(t, c.Admit(now, "peer", minWindow/4), name)
		require.Equal(t, c.pauses, c.Admit(now, "peer", minWindow/4) > 0, name)
	}
}
