package gossip

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLatencyChangesOnlyAfterSeveralDials(t *testing.T) {
	var l latencyMonitor
	const short, long = time.Millisecond, 1200 * time.Millisecond
	for _, took := range []time.Duration{long, short, long, long, short, long, long, long, long} {
		require.False(t, l.record(took), "a lossy link")
	}
	require.True(t, l.record(long))
	for range 5 {
		require.False(t, l.record(short))
		require.True(t, l.isHigh())
	}
	require.True(t, l.record(short))
	require.False(t, l.isHigh())
}

func TestBurstsOnARadioDoNotChangeTheLatency(t *testing.T) {
	var l latencyMonitor
	for range 100 {
		for range probesPerSample - 1 {
			require.False(t, l.recordProbe(1500*time.Millisecond))
		}
		require.False(t, l.recordProbe(50*time.Millisecond))
	}
}

func TestMembersStayAliveWithLongRoundTrips(t *testing.T) {
	t.Run("lan", func(t *testing.T) { testLongRoundTrips(t, LAN) })
	t.Run("mesh", func(t *testing.T) { testLongRoundTrips(t, Mesh) })
}

func testLongRoundTrips(t *testing.T, p Profile) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes := s.startAll(12, func(c *Config) { c.Profile = p })
		s.within(settle, "all are alive", func() bool { return allAlive(nodes) })
		s.net.delay(600 * time.Millisecond)
		packets := 0
		s.net.lose(func(_, _ netip.AddrPort) bool { packets++; return packets%50 == 0 })
		time.Sleep(settle)
		for end := time.Now().Add(5 * time.Minute); time.Now().Before(end); time.Sleep(time.Second) {
			require.True(t, allAlive(nodes))
		}
		s.halt(nodes[11])
		s.within(2*time.Minute, "a failure is still detected", func() bool { return nodes[0].sees(11, Dead) })

		nodes = nodes[:11]
		s.net.delay(time.Millisecond)
		s.net.lose(nil)
		s.within(2*settle, "the usual timers return", func() bool {
			for _, n := range nodes {
				require.True(t, n.sees(3, Alive), "a restart for other timers is invisible")
			}
			return !slices.ContainsFunc(nodes, func(n *node) bool { return n.latency.isHigh() })
		})
	})
}

// When most members lose power together, memberlist attributes the missing responses to this node, and
// probes less often.
func TestSurvivorNoticesThatTheFleetIsOff(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes := s.startAll(30)
		s.within(settle, "all are alive", func() bool { return allAlive(nodes) })
		for _, n := range nodes[1:] {
			s.halt(n)
		}
		s.within(5*time.Minute, "all others are dead", func() bool { return nodes[0].Stats().Alive == 1 })
	})
}
