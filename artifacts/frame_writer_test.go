package artifacts

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/wire"
)

// corkingStream records the size of each write, and the data that has been sent.
type corkingStream struct {
	Stream
	corked     bool
	writes     []int
	held, left bytes.Buffer
}

func (s *corkingStream) SetWriteDeadline(time.Time) error { return nil }

func (s *corkingStream) Cork() bool {
	s.corked = true
	return true
}

func (s *corkingStream) Uncork() error {
	s.corked = false
	_, err := s.held.WriteTo(&s.left)
	return err
}

func (s *corkingStream) Write(b []byte) (int, error) {
	if s.writes = append(s.writes, len(b)); s.corked {
		return s.held.Write(b)
	}
	return s.left.Write(b)
}

// Without a rate limit, each chunk is a separate write. Under a limit the stream is not corked,
// because corking would release a larger burst than the limit allows.
func TestChunksAreCorkedOnlyWithoutARateLimit(t *testing.T) {
	var s corkingStream
	shape := newShaper(nil, Limits{})
	w := newFrameWriter(&pacedWriter{ctx: t.Context(), s: &s, shape: shape, peer: "peer"})
	var want bytes.Buffer
	put := func(f wire.Frame) int {
		before := want.Len()
		require.NoError(t, w.put(f))
		require.NoError(t, wire.Write(&want, f))
		return want.Len() - before
	}
	chunk := bytes.Repeat([]byte("starling"), 10_000)
	short := put(wire.Offer{Piece: 1}) + put(wire.Data{Chunk: 1, Bytes: chunk}) - len(chunk)
	require.Equal(t, []int{short, len(chunk)}, s.writes)
	require.True(t, w.pending())

	shape.setLimits(Limits{Up: 1 << 30})
	put(wire.Data{Chunk: 2, Bytes: chunk})
	require.Zero(t, s.held.Len())
	shape.setLimits(Limits{})
	put(wire.Data{Chunk: 3, Bytes: chunk})
	put(wire.Sent{Piece: 1})
	require.NoError(t, w.Flush())
	require.False(t, w.pending())
	require.Equal(t, want.Bytes(), s.left.Bytes())
}
