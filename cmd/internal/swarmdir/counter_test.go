package swarmdir

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A new counter is above all counters that this laptop and the swarm have seen, even with skewed
// clocks or a damaged counter file.
func TestNextCounterExceedsAllKnownCounters(t *testing.T) {
	h := Dir(t.TempDir())
	require.NoError(t, os.Mkdir(h.Path("keys"), 0o700))
	next := func(known uint64) uint64 {
		n, err := h.NextCounter("halt", known)
		require.NoError(t, err)
		return n
	}
	now := uint64(time.Now().UnixNano())
	first := next(0)
	require.GreaterOrEqual(t, first, now)
	ahead := now + uint64(10*time.Minute)
	require.Equal(t, ahead+1, next(ahead), "another laptop's clock is ahead")
	require.Equal(t, ahead+2, next(0), "and that is remembered")
	for _, damaged := range []string{"", "soon\n", "\x00\x00\x00"} {
		require.NoError(t, os.WriteFile(h.Path("keys", "halt.counter"), []byte(damaged), 0o600))
		require.Greater(t, next(0), now)
	}
}
