package schedule

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

func allPieces(n int) (b manifest.Bitmap) {
	for i := range n {
		b = b.With(i)
	}
	return b
}

func TestPipelineAddsRequestsUntilThePeerLeaves(t *testing.T) {
	f := NewFetch(slices.Repeat([]int64{128 << 10}, 100), nil, rand.New(rand.NewPCG(1, 2)))
	now := time.Unix(1000, 0)
	f.Join("a", allPieces(100), false)
	require.Len(t, f.Next(now), PerPeer)
	f.SetPipeline("a", 8)
	require.Len(t, f.Next(now), 7, "with plenty in flight, one besides the pipeline is enough")
	f.SetPipeline("a", 1000)
	require.Len(t, f.Next(now), MaxPipeline-8)
	require.NoError(t, f.check())
	f.Join("a", allPieces(100), false)
	require.Len(t, f.Next(now), PerPeer, "the new stream may be to an older node")
}

func TestPipelineAddsOffersBeyondTheOpenOnes(t *testing.T) {
	o := NewOffers(100, rand.New(rand.NewPCG(1, 2)))
	o.Mine(allPieces(100))
	o.Join("far", nil)
	o.Join("near", nil)
	o.SetPipeline("far", 20)
	o.Next()
	require.Equal(t, MaxOffers+20, o.Outstanding("far").Count())
	require.Equal(t, MaxOffers, o.Outstanding("near").Count())
	require.NoError(t, o.check())
}
