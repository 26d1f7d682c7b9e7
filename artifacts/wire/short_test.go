package wire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

func shortFrames() (all []Frame) {
	for _, n := range []uint32{0, 23, 24, 255, 256, 65535, 65536, 1<<32 - 1} {
		chunks := make(manifest.Bitmap, min(n, MaxBitmapBytes-1)+1)
		all = append(all, Sent{Piece: n}, Ask{Piece: n, Chunks: chunks}, Have{Pieces: append(make([]uint32, min(n, MaxHave-1)), n)})
	}
	return all
}

func TestShortFramesAreCanonical(t *testing.T) {
	for _, f := range shortFrames() {
		body, ok := appendShort(nil, f)
		require.True(t, ok, "%v", f)
		require.Equal(t, canonical.Encode(f), body)
		require.Equal(t, f, parseShort(f.frameType(), body))
	}
}

// FuzzShort checks that the fast path decodes the same frames as package canonical.
func FuzzShort(f *testing.F) {
	for _, frame := range shortFrames() {
		body := canonical.Encode(frame)
		for _, b := range [][]byte{body, body[:len(body)-1], append(body, 0), {0x81, 0x18, 1}, {0x81, 0x9f}} {
			f.Add(frame.frameType(), b)
		}
	}
	f.Fuzz(func(t *testing.T, kind byte, body []byte) {
		if short := parseShort(kind, body); short != nil {
			want, err := parse(kind, body)
			require.NoError(t, err)
			require.Equal(t, want, short)
		}
	})
}
