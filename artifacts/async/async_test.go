package async

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLoopsYieldOncePerPeriodUntilTheContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seconds := func(loop func(context.Context, time.Duration) iter.Seq[time.Time]) (all []float64) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			began := time.Now()
			for now := range loop(ctx, 2*time.Second) {
				all = append(all, now.Sub(began).Seconds())
				time.Sleep(time.Millisecond) // the body must not delay the next tick
			}
			return all
		}
		require.Equal(t, []float64{0, 2, 4}, seconds(Every))
		require.Equal(t, []float64{2, 4}, seconds(Ticks))
		for range Ticks(t.Context(), time.Second) {
			break
		}
	})
}

func TestPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		require.NoError(t, Poll(ctx, time.Second, func() bool { return time.Since(began) >= 3*time.Second }))
		require.Equal(t, 3*time.Second, time.Since(began))
		require.ErrorIs(t, Poll(ctx, time.Second, func() bool { return false }), context.DeadlineExceeded)
		require.NoError(t, Poll(ctx, time.Second, func() bool { return true }), "checked even after the deadline")
	})
}

func TestIsClosed(t *testing.T) {
	c := make(chan struct{})
	require.False(t, IsClosed(c))
	close(c)
	require.True(t, IsClosed(c))
}
