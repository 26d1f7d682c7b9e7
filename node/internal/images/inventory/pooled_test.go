package inventory

import (
	"log/slog"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

func TestRemovalKeepsChunksWhileAManifestIsUnreadable(t *testing.T) {
	cache := New(t.TempDir(), verified.NewDocuments(t.TempDir()), 0, nil, slog.New(slog.DiscardHandler))
	data := []byte("content")
	chunk := manifest.Chunk{Digest: manifest.Sum(data), Bytes: uint32(len(data))}
	m := &manifest.Manifest{Chunks: []manifest.Chunk{chunk}}
	require.NoError(t, cache.pool().Add(t.Context(), m, []int{0}, func(int) ([]byte, error) { return data, nil }))
	unreadable, other := m.Digest(), manifest.Digest{1}
	for _, d := range []manifest.Digest{unreadable, other} {
		require.NoError(t, os.WriteFile(cache.marker(d), nil, 0o600))
	}

	require.NoError(t, cache.Remove(other))
	require.False(t, cache.IsPooled(other))
	require.True(t, cache.pool().Has(chunk))

	require.NoError(t, cache.Remove(unreadable))
	require.False(t, cache.pool().Has(chunk))
}

func TestAPooledImageThatIsNotServedHasNoSize(t *testing.T) {
	cache := New(t.TempDir(), verified.NewDocuments(t.TempDir()), 0, nil, slog.New(slog.DiscardHandler))
	require.NoError(t, os.WriteFile(cache.marker(manifest.Digest{1}), nil, 0o600))
	bytes, err := cache.Size(manifest.Digest{1}, map[manifest.Digest]bool{})
	require.NoError(t, err)
	require.Zero(t, bytes)
}
