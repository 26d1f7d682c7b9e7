package artifacts_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/store"
)

// Two members have half of an image each, and the second hears of it a moment after the first.
func TestWhoBeginsLaterIsAskedAtOnce(t *testing.T) {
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
