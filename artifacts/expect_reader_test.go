package artifacts

import (
	"bufio"
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/wire"
)

// notingStream records the calls to Expect.
type notingStream struct {
	Stream
	expected []int
}

func (s *notingStream) Expect(bytes int) { s.expected = append(s.expected, bytes) }

// The hint to the stream excludes bytes that are already buffered, because the stream will not
// deliver them again.
func TestReaderExpectsTheRestOfAFrame(t *testing.T) {
	const buffered, head, dataHead = 1 << 10, 5, 5
	var sent bytes.Buffer
	data := wire.Data{Chunk: 7, Bytes: bytes.Repeat([]byte("starling"), 1<<10)}
	require.NoError(t, wire.Write(&sent, data))
	require.NoError(t, wire.Write(&sent, wire.Sent{Piece: 3}))
	var s notingStream
	r := wire.NewReader(expectReader{bufio.NewReaderSize(&sent, buffered), &s})
	got, err := r.Read()
	require.NoError(t, err)
	require.Equal(t, data, got)
	require.Equal(t, []int{dataHead + len(data.Bytes) - (buffered - head)}, s.expected)
	got, err = r.Read()
	require.NoError(t, err)
	require.Equal(t, wire.Sent{Piece: 3}, got)
	require.Len(t, s.expected, 1, "all of the second frame was there")
}
