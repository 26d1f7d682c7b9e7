package component

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A download is cancelled when a condition stops holding, and resumes when it holds again.
func TestAFetchIsInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, n := newLone(t)
		var lacks atomic.Bool
		n.lacks = func() string {
			if lacks.Load() {
				return "not still"
			}
			return ""
		}
		begun := 0
		time.AfterFunc(10*time.Second, func() { lacks.Store(true) })
		time.AfterFunc(60*time.Second, func() { lacks.Store(false) })
		start := time.Now()
		require.NoError(t, r.underConditions(t.Context(), manifest.Digest{}, func(ctx context.Context) error {
			begun++
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(30 * time.Second):
				return nil
			}
		}))
		require.Equal(t, 2, begun)
		require.InDelta(t, 90, time.Since(start).Seconds(), 2)
		require.Empty(t, r.Health().Reason)
		require.Equal(t, []string{"fetch-waits: app: download paused: not still", "fetch-goes-on: app: download resumed: its conditions are met"}, n.notes)
	})
}
