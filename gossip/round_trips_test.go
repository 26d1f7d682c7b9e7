package gossip

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The estimate is the minimum round trip, and it rises after the member has moved away.
func TestRoundTrips(t *testing.T) {
	var m Membership
	require.Zero(t, m.RoundTrip(7), "never probed")
	for _, ms := range []time.Duration{30, 10, 400} {
		m.roundTrips.record(7, ms*time.Millisecond)
	}
	require.Equal(t, 11250*time.Microsecond, m.RoundTrip(7), "a queue does not make it farther")
	for range 30 {
		m.roundTrips.record(7, 80*time.Millisecond)
	}
	require.Equal(t, 80*time.Millisecond, m.RoundTrip(7))
	require.Zero(t, m.RoundTrip(8))
}

// Probe returns the latest round trip together with the member's previous estimate.
func TestProbe(t *testing.T) {
	var m Membership
	require.Zero(t, m.Probe())
	m.roundTrips.record(7, 20*time.Millisecond)
	require.Equal(t, Probe{1, 20 * time.Millisecond, 0}, m.Probe())
	m.roundTrips.record(7, 300*time.Millisecond)
	require.Equal(t, Probe{2, 300 * time.Millisecond, 20 * time.Millisecond}, m.Probe())
}

// Members of a large swarm update their metadata less often, so that it does not crowd out other
// gossip.
func TestMetaIntervalGrowsWithTheSwarm(t *testing.T) {
	for _, c := range []struct {
		profile Profile
		members int
		want    time.Duration
	}{
		{LAN, 5, time.Second}, {LAN, 100, 10 * time.Second}, {Mesh, 5, 10 * time.Second}, {Mesh, 100, 40 * time.Second},
		{Local, 100, 100 * time.Millisecond}, {Narrow, 5, 30 * time.Second}, {Narrow, 100, 200 * time.Second},
	} {
		require.Equal(t, c.want, c.profile.MetaInterval(c.members), "%v %d", c.profile, c.members)
	}
}
