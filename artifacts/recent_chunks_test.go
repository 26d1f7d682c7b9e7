package artifacts

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// put caches a chunk in the same way as a session.
func (r *recentChunks) put(t *testing.T, n int, data []byte) {
	l, room := r.lease(len(data))
	require.NotNil(t, l)
	copy(room[:len(data)], data)
	r.commit(l, n, []manifest.Chunk{{Bytes: uint32(len(data))}})
}

// TestRecentChunkCacheKeepsTheNewest compares the ring with a list of all chunks. Cached chunks must be
// correct, the newest chunks must be cached, and the total must fit the ring.
func TestRecentChunkCacheKeepsTheNewest(t *testing.T) {
	slowtest.Skip(t)
	const ring = 1000
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		r := newRecentChunks(ring)
		var all [][]byte // by chunk index
		for n := range 300 {
			all = append(all, bytes.Repeat([]byte{byte(n), byte(n >> 8)}, 1+rnd.IntN(150)))
			r.put(t, n, all[n])
			held, run := 0, 0 // bytes cached, and bytes added since chunk k
			for k := n; k >= 0; k-- {
				run += len(all[k])
				data, ok := r.get(k, nil)
				if ok {
					require.Equal(t, all[k], data, "chunk %d after %d", k, n)
					held += len(data)
				}
				require.True(t, ok || run > ring/2, "chunk %d is gone after %d, though only %d bytes came since", k, n, run)
			}
			require.LessOrEqual(t, held, ring)
			require.Len(t, r.place, len(r.leases))
		}
	}
}

// TestCacheLeasesAreExclusive simulates senders of different speeds, corrupt data and duplicate
// chunks. No sender may write into another's lease, and only verified data may be served.
func TestCacheLeasesAreExclusive(t *testing.T) {
	const ring, chunks, wrong = 1000, 40, 0xff
	chunk := func(n int) []byte { return bytes.Repeat([]byte{byte(n)}, 10+3*n) }
	type batch struct {
		lease      *lease
		data, want []byte
		first      int
		right      []manifest.Chunk
	}
	rnd := rand.New(rand.NewPCG(3, 4))
	r := newRecentChunks(ring)
	var open []batch
	served, refused := 0, 0
	for range 20000 {
		if i := rnd.IntN(8); i < len(open) {
			b := open[i]
			require.Equal(t, b.want, b.data)
			r.commit(b.lease, b.first, b.right)
			open = slices.Delete(open, i, i+1)
		} else {
			b := batch{first: rnd.IntN(chunks - 2)}
			for k := range rnd.IntN(3) {
				b.want, b.right = append(b.want, chunk(b.first+k)...), append(b.right, manifest.Chunk{Bytes: uint32(len(chunk(b.first + k)))})
			}
			b.want = append(b.want, bytes.Repeat([]byte{wrong}, 1+rnd.IntN(50))...)
			if b.lease, b.data = r.lease(len(b.want)); b.lease == nil {
				require.NotEmpty(t, open, "no room in a ring that nobody holds")
				refused++
				continue
			}
			b.data = append(b.data, b.want...)
			open = append(open, b)
		}
		for n := range chunks {
			if data, ok := r.get(n, nil); ok {
				require.True(t, bytes.Equal(chunk(n), data), "chunk %d has other bytes", n)
				served++
			}
		}
	}
	require.Positive(t, served)
	require.Positive(t, refused)
}

func TestRecentRefusesWhatDoesNotFit(t *testing.T) {
	r := newRecentChunks(10)
	r.put(t, 2, []byte("0123456789"))
	l, _ := r.lease(11)
	require.Nil(t, l)
	data, ok := r.get(2, make([]byte, 0, 3))
	require.True(t, ok)
	require.Equal(t, "0123456789", string(data))
}
