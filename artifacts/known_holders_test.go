package artifacts_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/store"
)

// Node 2 received a piece from node 1, so it does not announce that piece to node 1. When node 1
// loses the piece, node 2 must announce it.
func TestPieceIsAnnouncedToAPeerThatHasLostIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSwarm(t, 4, func(_ int, c *artifacts.Config) { c.Seed = false })
		im := newImage(20)
		star := func(without int) func(a, b int) bool { // all nodes are connected only to node 1
			return func(a, b int) bool { return a != 1 && b != 1 || a == without || b == without }
		}
		w.partition(star(0))
		stores := []*store.Mem{im.with(t, func(p int) bool { return p == 0 }), im.empty()}
		wait := w.fetchInto(stores, 1, 2)
		time.Sleep(time.Minute)
		require.True(t, stores[1].HasChunk(0))

		require.NoError(t, stores[0].Damage(0))
		_, waitForLast := w.fetch(im, 3) // makes node 1 read the piece
		time.Sleep(time.Minute)
		require.EqualValues(t, im.m.Chunks[0].Bytes, w.stats(2, im).SentBytes)
		require.True(t, stores[0].HasChunk(0))

		w.nodes[0].x.Hold(im.full(t))
		w.partition(star(-1))
		wait()
		waitForLast()
	})
}
