package store

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/artifacts/store/storetest"
)

// TestLossOfPower is like TestPowerCut on a real file system. Data must survive once Flush or Seal
// has returned.
func TestLossOfPower(t *testing.T) {
	dir, cut := durabletest.Battery(t)
	sample := storetest.NewSample(4)
	at := func(dir string) slot {
		return slot{dir: filepath.Join(dir, "slot"), journal: filepath.Join(dir, "slot.journal")}
	}
	img := openSlot(t, at(dir), sample.Manifest)
	for n := range 3 { // the first flush syncs the whole file system, later ones a single file
		require.NoError(t, img.WriteChunk(n, sample.Chunk(n)))
		require.NoError(t, img.Flush())
		after := openSlot(t, at(cut()), sample.Manifest)
		require.True(t, after.HasChunk(n))
		storetest.RequireChunks(t, sample, after)
		require.NoError(t, after.Close())
	}
	storetest.Fill(t, sample, img)
	require.NoError(t, img.Seal(t.Context()))
	s := at(cut())
	after := openSlot(t, s, sample.Manifest)
	require.True(t, after.Sealed())
	require.NoError(t, Verify(t.Context(), s.dir, sample.Manifest))
	require.NoError(t, after.Close())
	require.NoError(t, img.Close())
}
