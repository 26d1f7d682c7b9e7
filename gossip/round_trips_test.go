package gossip

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheUsualRoundTripIgnoresADownloadButFollowsLastingTraffic(t *testing.T) {
	const quiet, busy = 30 * time.Millisecond, 230 * time.Millisecond
	var trips roundTrips
	probe := func(times int, rtt time.Duration) time.Duration {
		for range times {
			trips.record(1, rtt)
		}
		return trips.newest.Usual
	}
	probe(5, busy) // the node has started during a download
	require.InEpsilon(t, quiet, probe(20, quiet), 0.1)
	require.Less(t, probe(usualProbes/10, busy), 2*quiet)
	require.InEpsilon(t, busy, probe(4*usualProbes, busy), 0.1)
}
