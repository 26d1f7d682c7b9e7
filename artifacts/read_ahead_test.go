package artifacts

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/artifacts/store/storetest"
)

// countingStore counts the reads from a store.
type countingStore struct {
	*store.Mem
	chunks, runs int
}

func (c *countingStore) ReadChunk(n int, buf []byte) ([]byte, error) {
	c.chunks++
	return c.Mem.ReadChunk(n, buf)
}

func (c *countingStore) ReadRun(first, end int, buf []byte) ([]byte, error) {
	c.runs++
	return c.Mem.ReadRun(first, end, buf)
}

// TestReadAhead reads a request that has a gap, a corrupt chunk, and a chunk in the cache of recent
// chunks.
func TestReadAhead(t *testing.T) {
	sample := storetest.NewSample(1)
	s := &countingStore{Mem: store.NewMem(sample.Manifest)}
	storetest.Fill(t, sample, s.Mem)
	x, err := New(Config{Peers: noMembers{}})
	require.NoError(t, err)
	t.Cleanup(x.Hold(s))
	h := x.image(s.Digest())
	const damaged, fresh, gap = 5, 8, 11
	require.NoError(t, s.Damage(damaged))
	h.cacheRecent(newRecentChunks(1 << 20))
	h.recentChunks.put(t, fresh, sample.Chunk(fresh))
	var asked []int
	for n := range sample.Manifest.Chunks {
		if n != gap {
			asked = append(asked, n)
		}
	}
	var a readAhead
	for i, n := range asked {
		data, err := a.next(h, n, n+consecutive(asked[i:]))
		if n == damaged {
			require.ErrorIs(t, err, errNotHeld)
			continue
		}
		require.NoError(t, err, "chunk %d", n)
		require.True(t, string(sample.Chunk(n)) == string(data), "chunk %d has other bytes", n)
		require.LessOrEqual(t, len(*a.buf), batchBytes)
	}
	require.Positive(t, s.runs)
	require.Less(t, s.runs+s.chunks, len(asked)/2, "reads for %d chunks", len(asked))
}
