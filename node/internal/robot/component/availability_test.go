package component

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/artifacts/store/storetest"
)

// The robot reports after a delay that no member has the missing pieces, and clears the report when
// such a member appears.
func TestUnavailableImageIsReported(t *testing.T) {
	r, n := newLone(t)
	m := storetest.NewSample(1).Manifest
	img, err := store.Open(store.Config{Dir: t.TempDir(), Journal: filepath.Join(t.TempDir(), "journal"), Manifest: m})
	require.NoError(t, err)
	defer func() { require.NoError(t, img.Close()) }()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		began := time.Now()
		n.nowhere = func() int {
			if at := time.Since(began); at > 10*time.Second && at < time.Minute {
				return 3
			}
			return 0
		}
		done := make(chan error, 1)
		go func() { done <- r.fetchFromPeers(ctx, img, nil) }()
		time.Sleep(30 * time.Second)
		synctest.Wait()
		require.Empty(t, r.Health().Reason, "members come and go")
		time.Sleep(20 * time.Second)
		synctest.Wait()
		require.Equal(t, "waits with fetching: nobody who is there has 3 of its 7 pieces", r.Health().Reason)
		time.Sleep(20 * time.Second)
		synctest.Wait()
		require.Empty(t, r.Health().Reason)
		require.Equal(t, []string{"fetch-waits: app: download paused: 3 of 7 parts of the image are not available from any online member"}, n.notes)
		cancel()
		require.ErrorIs(t, <-done, context.Canceled)
	})
}
