package artifacts

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// The ban list stays bounded, however many members misbehave.
func TestBansAreBounded(t *testing.T) {
	var o banList
	now := time.Now()
	for i := range 2 * maxBans {
		k := envelope.Key{byte(i), byte(i >> 8)}
		o.ban(k, now)
		require.True(t, o.banned(k, now))
		require.LessOrEqual(t, len(o.bans), maxBans)
	}
}

// A chunk that decompresses to more than its size in the manifest allocates no memory for the
// excess.
func TestDecompressionBombAllocatesLittle(t *testing.T) {
	c, err := newCodec()
	require.NoError(t, err)
	frame, err := compress(make([]byte, 16<<20), nil)
	require.NoError(t, err)
	bomb := wire.Data{Encoding: wire.Zstd, Bytes: frame}
	var buf []byte
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err = c.decode(bomb, 100, &buf)
	runtime.ReadMemStats(&after)
	require.ErrorIs(t, err, errEncoding)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(8<<20))
}

// A peer may refuse any number of canceled requests. It may refuse only a few other requests, and a
// delivered piece resets that count.
func TestRefusals(t *testing.T) {
	s := &session{pendingChunks: map[int]manifest.Bitmap{}}
	all := manifest.Bitmap{0b111}
	for range 3 * maxRefused {
		s.expect(3, all)
		s.cancel(3, false)
		require.True(t, s.refusal(3))
	}
	s.expect(3, all) // requested again, and not canceled this time
	for range maxRefused - 1 {
		require.True(t, s.refusal(3))
	}
	s.markDelivered()
	for range maxRefused - 1 {
		require.True(t, s.refusal(4))
	}
	require.False(t, s.refusal(4))
}
