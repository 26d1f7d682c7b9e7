package documents

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// manifestOf returns the encoded manifest of one-byte files, each with a chunk of its own.
func manifestOf(files []int) []byte {
	m := manifest.Manifest{Format: manifest.Format, PieceBytes: manifest.MinPieceBytes}
	for _, i := range files {
		m.Entries = append(m.Entries, manifest.Entry{Path: fmt.Sprintf("file%05d", i), Kind: manifest.File, Mode: 0o644, Bytes: 1})
		m.Chunks = append(m.Chunks, manifest.Chunk{Digest: manifest.Sum(fmt.Append(nil, i%700)), Bytes: 1})
	}
	return m.Encode()
}

func numbers(from, to int) (all []int) {
	for i := from; i < to; i++ {
		all = append(all, i)
	}
	return all
}

func TestDifferenceRebuildsTheManifest(t *testing.T) {
	base := manifestOf(slices.Concat(numbers(0, 500), numbers(501, 1000)))
	for name, tt := range map[string]struct {
		base, next []byte
		most       int
	}{
		"added and removed": {base, manifestOf(numbers(3, 1000)), 300},
		"unrelated":         {base, manifestOf(numbers(2000, 2100)), 3000},
		"no base":           {nil, base, len(base) + 100},
	} {
		data := encodeDifference(tt.base, tt.next)
		require.Less(t, len(data), tt.most, name)
		got, err := decodeDifference(data, func(d manifest.Digest) ([]byte, error) {
			require.Equal(t, manifest.Sum(tt.base), d)
			return tt.base, nil
		})
		require.NoError(t, err, name)
		require.Equal(t, tt.next, got, name)
	}
}

func TestDifferenceCannotCopyWithoutBound(t *testing.T) {
	base := manifestOf(numbers(0, 10))
	for _, edits := range [][]edit[manifest.Entry]{{{From: 5, Count: 6}}, {{From: 1 << 31, Count: 1 << 31}}, {{Count: 10}, {Count: 10}}} {
		data := canonical.Encode(difference{Format: differenceFormat, Base: manifest.Sum(base), Entries: edits})
		_, err := decodeDifference(data, func(manifest.Digest) ([]byte, error) { return base, nil })
		require.ErrorIs(t, err, errDifference)
	}
}

func TestADifferenceNeedsAValidBase(t *testing.T) {
	stored := func(manifest.Digest) ([]byte, error) { return []byte("not a manifest"), nil }
	_, err := decodeDifference(canonical.Encode(difference{Format: differenceFormat, Base: manifest.Digest{1}}), stored)
	require.Error(t, err)
	_, err = decodeDifference([]byte("not a difference"), stored)
	require.ErrorIs(t, err, errDifference)
}

func FuzzDecodeDifference(f *testing.F) {
	base := manifestOf(numbers(0, 10))
	f.Add(encodeDifference(base, manifestOf(numbers(1, 12))))
	f.Fuzz(func(t *testing.T, data []byte) {
		got, _ := decodeDifference(data, func(manifest.Digest) ([]byte, error) { return base, nil })
		require.Less(t, len(got), len(base)*(len(data)+1))
	})
}
