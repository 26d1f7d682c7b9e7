package delay

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

// onMesh returns the limiter of a robot that has local peers on a shared channel.
func onMesh(senders int, rtt time.Duration) Limiter {
	l := Limiter{Strict: true, Shared: true, Channel: Channel{Senders: senders}}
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

// Pauses cannot remove jitter. The crowd ignores jitter that it knows, and otherwise limits its pauses.
func TestACrowdCrossesAChannelWithJitter(t *testing.T) {
	channel := link{capacity: constant(10), rtt: 24 * ms, maxQueue: 100 * ms, jitter: 150 * ms, senders: 70}
	used, _, _ := channel.run(onMesh(70, channel.rtt))
	least := crowdWindows * minWindow / (channel.rtt + channel.jitter).Seconds()
	require.Greater(t, used*channel.capacity(0), least)

	l := onMesh(70, channel.rtt)
	l.Channel.UsualRTT = channel.rtt + 120*ms
	used, _, _ = channel.run(l)
	require.Greater(t, used, 0.9)
}

func TestOnlyALocalCrowdOnASharedChannelPauses(t *testing.T) {
	own, distant := onMesh(70, 24*ms), Limiter{Strict: true, Shared: true, Channel: Channel{Senders: 70}}
	own.Shared = false
	for name, c := range map[string]struct {
		Limiter
		pauses bool
	}{
		"crowd":         {onMesh(70, 24*ms), true},
		"few senders":   {onMesh(crowdSize, 24*ms), false},
		"own link":      {own, false},
		"distant peers": {distant, false},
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
