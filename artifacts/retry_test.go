package artifacts_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/store"
)

// The members that start first have no pieces, and are enough to fill each other's sessions. They
// must still find the members that get the image later.
func TestEarlyDownloadersFindLaterSources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const early = artifacts.MaxSessions + 2
		w := newSwarm(t, 3*early, func(_ int, c *artifacts.Config) { c.Seed, c.Retry = false, artifacts.DefaultRetry })
		im := newImage(8)
		_, wait := w.fetch(im, upTo(early)...)
		time.Sleep(100 * time.Millisecond)
		for _, m := range w.nodes[early+1:] {
			m.x.Hold(im.full(t))
		}
		began := time.Now()
		wait()
		require.Less(t, time.Since(began), 3*artifacts.DefaultRetry)
	})
}

// Two members have half of an image each. The second starts its download a moment after the first.
func TestLateDownloaderIsContactedImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSwarm(t, 2, func(_ int, c *artifacts.Config) { c.Seed, c.Retry = false, artifacts.DefaultRetry })
		im := newImage(40)
		first := w.fetchInto([]*store.Mem{im.with(t, func(p int) bool { return p%2 == 0 })}, 0)
		time.Sleep(100 * time.Millisecond)
		began := time.Now()
		second := w.fetchInto([]*store.Mem{im.with(t, func(p int) bool { return p%2 == 1 })}, 1)
		first()
		second()
		require.Less(t, time.Since(began), artifacts.DefaultRetry/2)
	})
}
