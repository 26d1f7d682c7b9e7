package enrol

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/internal/membership/cluster"
)

func TestRetryDelayGrowsWithTheOutage(t *testing.T) {
	for outage, want := range map[time.Duration]time.Duration{0: 2 * time.Second, time.Minute: 6 * time.Second, 24 * time.Hour: 30 * time.Second} {
		require.Equal(t, want, retryDelay(cluster.Profiles["lan"], outage), outage)
	}
}
