package rpc

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
)

// With a rate limit, a request waits for earlier ones or fails with a reason. Without one, it never
// waits.
func TestRequestsRespectTheControlRateLimit(t *testing.T) {
	for limit, want := range map[int64]time.Duration{0: 0, 1000: 24 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			n := &Client{}
			var err error
			n.Limiter, err = artifacts.New(artifacts.Config{Peers: struct{ artifacts.Peers }{}, ControlBytesPerSec: limit})
			require.NoError(t, err)
			began := time.Now()
			for range 8 { // the burst is 32 KiB
				require.NoError(t, n.paceRequest(t.Context(), 8<<10))
			}
			require.InDelta(t, want.Seconds(), time.Since(began).Seconds(), 1)

			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			err = n.paceRequest(ctx, 100)
			if limit == 0 {
				require.NoError(t, err)
				return
			}
			require.ErrorIs(t, err, ErrRateLimited)
			require.ErrorContains(t, err, "transfer.max_rate.control")
			require.NoError(t, ctx.Err(), "it says so at once")
		})
	}
}

// A leader's Raft traffic alone can exceed the limit for as long as it leads.
func TestRaftTrafficLeavesARequestHalfOfItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Client{}
		var err error
		n.Limiter, err = artifacts.New(artifacts.Config{Peers: struct{ artifacts.Peers }{}, ControlBytesPerSec: 1000})
		require.NoError(t, err)
		n.Charge(1 << 20)
		ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
		defer cancel()
		began := time.Now()
		require.NoError(t, n.paceRequest(ctx, 100))
		require.Equal(t, 3*time.Second, time.Since(began))
	})
}
