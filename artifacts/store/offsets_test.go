package store

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Chunks beyond 2 GiB and 4 GiB keep their offsets in a 32-bit build. The rest of the file is a hole.
func TestChunksBeyond4GiB(t *testing.T) {
	const size, chunk = 5 << 30, manifest.MaxChunkBytes
	data := bytes.Repeat([]byte{7}, chunk)
	m := &manifest.Manifest{
		Format: manifest.Format, PieceBytes: manifest.PieceBytesFor(size),
		Entries: []manifest.Entry{{Path: "map", Kind: manifest.File, Mode: 0o644, Bytes: size}},
		Chunks:  slices.Repeat([]manifest.Chunk{{Digest: manifest.Sum(data), Bytes: chunk}}, size/chunk),
	}
	dir := t.TempDir()
	img, err := Open(Config{Dir: filepath.Join(dir, "image"), Journal: filepath.Join(dir, "journal"), Manifest: m})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, img.Close()) })
	for _, at := range []int64{1 << 31, 1 << 32, size - chunk} {
		n := int(at / chunk)
		require.NoError(t, img.WriteChunk(n, data))
		got, err := img.ReadChunk(n, nil)
		require.NoError(t, err)
		require.Equal(t, data, got)

		f, err := os.Open(filepath.Join(img.Dir(), "map"))
		require.NoError(t, err)
		_, err = f.ReadAt(got[:2], at-1)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		require.Equal(t, []byte{0, 7}, got[:2], "at offset %d", at)
	}
	_, missing := img.Missing()
	require.Equal(t, int64(size-3*chunk), missing)
}
