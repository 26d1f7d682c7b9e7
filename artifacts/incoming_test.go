package artifacts

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/artifacts/store/storetest"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// recordingStore is a store that records the calls to WriteRun.
type recordingStore struct {
	*store.Mem
	runs [][2]int // the first chunk and the size in bytes
}

func (n *recordingStore) WriteRun(first int, data []byte) (int, error) {
	n.runs = append(n.runs, [2]int{first, len(data)})
	return n.Mem.WriteRun(first, data)
}

// noMembers is a swarm without members.
type noMembers struct{}

func (noMembers) Candidates() []envelope.Key                         { return nil }
func (noMembers) Open(context.Context, envelope.Key) (Stream, error) { return nil, context.Canceled }

// newIncoming returns the receiver of a session that has requested every chunk of the sample.
func newIncoming(t *testing.T, sample *storetest.Sample) (*incoming, *recordingStore) {
	x, err := New(Config{Peers: noMembers{}})
	require.NoError(t, err)
	s := &recordingStore{Mem: store.NewMem(sample.Manifest)}
	t.Cleanup(x.Hold(s))
	f := newFetch(x, x.image(s.Digest()), s)
	in := &incoming{s: newSession(f, envelope.Key{1}, time.Now(), func() {}), limit: frameLimit{pieces: len(f.h.pieces)}}
	for i, p := range f.h.pieces {
		var all manifest.Bitmap
		for k := range p.Count {
			all = all.With(k)
		}
		in.s.expect(i, all)
	}
	return in, s
}

// inOnePiece returns a sample whose chunks form one piece, so that any of them can be batched.
func inOnePiece() *storetest.Sample {
	sample := storetest.NewSample(1)
	sample.Manifest.PieceBytes = manifest.MaxPieceBytes
	return sample
}

// A piece counts as received only if the store has all its chunks, even after a Sent frame.
func TestSentFrameAloneDoesNotCompleteAPiece(t *testing.T) {
	in, _ := newIncoming(t, storetest.NewSample(1))
	f := in.s.f
	missing := f.scheduler.Missing()
	f.pieceSent(in.s.peer, 0)
	require.Equal(t, missing, f.scheduler.Missing())
}

// TestChunksOfASlowLinkAreNotBatched sends chunks at the pace of a slow radio link. They must not be
// batched.
func TestChunksOfASlowLinkAreNotBatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sample := storetest.NewSample(1)
		in, s := newIncoming(t, sample)
		for n := range sample.Manifest.Chunks {
			time.Sleep(batchTime)
			require.NoError(t, in.data(t.Context(), wire.Data{Chunk: uint32(n), Bytes: sample.Chunk(n)}))
			require.True(t, s.HasChunk(n), "chunk %d waits", n)
		}
	})
}

// TestConsecutiveChunksAreBatched sends chunks back to back, except for one that is out of order and
// one pause.
func TestConsecutiveChunksAreBatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sample := inOnePiece()
		in, s := newIncoming(t, sample)
		chunks := sample.Manifest.Chunks
		last := len(chunks) - 1
		send := func(n int) {
			require.NoError(t, in.data(t.Context(), wire.Data{Chunk: uint32(n), Bytes: bytes.Clone(sample.Chunk(n))}))
		}
		send(last) // the link is not known to be fast yet
		for n := range last {
			if n == last/2 {
				time.Sleep(2 * batchTime) // the next chunk ends the batch
			}
			send(n)
		}
		require.NoError(t, in.flush(t.Context()))
		require.True(t, s.Complete())
		storetest.RequireChunks(t, sample, s.Mem)

		require.Equal(t, [2]int{last, int(chunks[last].Bytes)}, s.runs[0])
		next, most := 0, 0
		for _, r := range s.runs[1:] {
			require.Equal(t, next, r[0], "runs follow each other")
			for left := r[1]; left > 0; next++ {
				left -= int(chunks[next].Bytes)
			}
			most = max(most, r[1])
			require.LessOrEqual(t, r[1], batchBytes)
		}
		require.Greater(t, most, batchBytes/2)
		require.Less(t, len(s.runs), last/2)
	})
}

// TestCorruptChunkInABatchIsNotStoredOrServed puts a corrupt chunk in a batch. The chunks before it
// are kept. The corrupt chunk was read into the cache of recent chunks, but must not be served from
// there.
func TestCorruptChunkInABatchIsNotStoredOrServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sample := inOnePiece()
		in, s := newIncoming(t, sample)
		in.s.f.h.downloaders["another"] = &server{}
		const bad = 3
		for n := range 6 {
			b := in.place(n, len(sample.Chunk(n)))
			copy(b, sample.Chunk(n))
			if n == bad {
				b[0] ^= 1
			}
			require.NoError(t, in.data(t.Context(), wire.Data{Chunk: uint32(n), Bytes: b}))
		}
		var wrong *wrongChunk
		require.ErrorAs(t, in.frame(t.Context(), wire.Sent{Piece: 0}), &wrong)
		require.Equal(t, bad, wrong.chunk)
		for n := range 6 {
			require.Equal(t, n < bad, s.HasChunk(n), "chunk %d", n)
			data, kept := in.s.f.recentChunks.get(n, nil)
			require.Equal(t, n < bad, kept, "chunk %d", n)
			require.True(t, !kept || bytes.Equal(sample.Chunk(n), data), "chunk %d has other bytes", n)
		}
		require.NoError(t, in.flush(t.Context()), "it is said once")
	})
}

// After a fast piece, the next piece is batched even if it starts after a pause. A slow piece ends
// batching.
func TestBatchingContinuesAfterAFastPiece(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sample := storetest.NewSample(1)
		in, s := newIncoming(t, sample)
		in.s.f.events = make(chan func(*fetch) error, 8) // buffered, because the fetch is not running
		writes := func(piece int, apart time.Duration) int {
			s.runs = nil
			time.Sleep(time.Second)
			p := in.s.f.h.pieces[piece]
			require.Greater(t, p.Count, 1)
			for n := p.First; n < p.First+p.Count; n++ {
				in.begin(t.Context(), uint32(n))
				time.Sleep(apart)
				require.NoError(t, in.data(t.Context(), wire.Data{Chunk: uint32(n), Bytes: sample.Chunk(n)}))
			}
			require.NoError(t, in.end(t.Context()))
			require.True(t, s.Have().Has(piece))
			return len(s.runs)
		}
		require.Equal(t, 2, writes(0, time.Millisecond), "the first chunk by itself")
		require.Equal(t, 1, writes(1, time.Millisecond))
		writes(2, fastPieceTime)
		require.Equal(t, in.s.f.h.pieces[3].Count, writes(3, batchTime))
	})
}

// TestEndedSessionReleasesItsCacheLeases ends a session in the middle of a chunk, after an
// unrequested chunk and a duplicate chunk.
func TestEndedSessionReleasesItsCacheLeases(t *testing.T) {
	sample := inOnePiece()
	in, s := newIncoming(t, sample)
	in.s.f.h.downloaders["another"] = &server{}
	require.Len(t, in.place(len(sample.Manifest.Chunks), 9), 9)
	require.Len(t, in.place(0, 2*batchBytes), 2*batchBytes)
	_, err := s.WriteRun(0, sample.Chunk(0))
	require.NoError(t, err)
	require.NoError(t, in.data(t.Context(), wire.Data{Chunk: 0, Bytes: sample.Chunk(0)}))
	in.place(1, 9)
	require.NoError(t, in.flush(t.Context()))
	l, _ := in.s.f.recentChunks.lease(int(in.s.f.h.bytes))
	require.NotNil(t, l)
}
