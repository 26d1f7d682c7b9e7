package bundle_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// stored extracts the images of a bundle, as nodes do.
func stored(t *testing.T, b *bundle.Bundle) map[manifest.Digest]bundle.Held {
	out := map[manifest.Digest]bundle.Held{}
	for _, v := range b.Release().Variants {
		i, err := b.Image(v.Manifest)
		require.NoError(t, err)
		out[v.Manifest] = i
	}
	return out
}

func TestExportIsThePlainBundle(t *testing.T) {
	one := app(t)
	other := writeTree(t, map[string]string{"nav": string(noise(1, 300<<10)), "map": string(prose(400 << 10))})
	s := spec(one, other)
	s.Variants = append(s.Variants, s.Variants[0]) // two variants share one image
	s.Variants[2].Name, s.Variants[2].Match = "mk3", map[string]string{"model": "mk3"}
	packed, _ := build(t, s)
	s.Plain = true
	plain, _ := build(t, s)
	require.NoError(t, bundle.SetMetadata(plain, []byte("owner's word")))
	want, err := os.ReadFile(plain)
	require.NoError(t, err)

	b := open(t, packed)
	e, err := bundle.NewExport(b.ReleaseBytes(), b.ProvenanceBytes(), []byte("owner's word"), stored(t, b), nil)
	require.NoError(t, err)
	var out bytes.Buffer
	require.NoError(t, e.Write(t.Context(), &out))
	require.Equal(t, int64(out.Len()), e.Bytes())
	require.True(t, bytes.Equal(want, out.Bytes()), "an export is not what Build with Plain makes")
	require.NoError(t, open(t, plain).Verify(t.Context()))
}

func TestExportRefuses(t *testing.T) {
	path, r := build(t, spec(app(t), writeTree(t, map[string]string{"x": "y"})))
	b := open(t, path)
	_, err := bundle.NewExport(b.ReleaseBytes(), []byte("x"), nil, stored(t, b), nil)
	require.ErrorIs(t, err, manifest.ErrDigest)
	some := stored(t, b)
	delete(some, r.Variants[1].Manifest)
	_, err = bundle.NewExport(b.ReleaseBytes(), b.ProvenanceBytes(), nil, some, nil)
	require.ErrorIs(t, err, bundle.ErrNotHeld)
	require.ErrorContains(t, err, "variant mk2")
	some[r.Variants[1].Manifest] = some[r.Variants[0].Manifest]
	_, err = bundle.NewExport(b.ReleaseBytes(), b.ProvenanceBytes(), nil, some, nil)
	require.ErrorIs(t, err, manifest.ErrDigest)

	e, err := bundle.NewExport(b.ReleaseBytes(), b.ProvenanceBytes(), nil, stored(t, b), nil)
	require.NoError(t, err)
	ended := errors.New("ended")
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(ended)
	require.ErrorIs(t, e.Write(ctx, &bytes.Buffer{}), ended)
	full, err := os.Create(filepath.Join(t.TempDir(), "x"))
	require.NoError(t, err)
	require.NoError(t, full.Close())
	require.Error(t, e.Write(t.Context(), full))
}

// An existing image goes into the next release unchanged and keeps its digest.
func TestReusedImageKeepsItsDigest(t *testing.T) {
	one, other := app(t), writeTree(t, map[string]string{"nav": string(noise(1, 300<<10)), "map": string(prose(400 << 10))})
	old, was := build(t, spec(one, other))
	held := stored(t, open(t, old))[was.Variants[1].Manifest]
	for _, plain := range []bool{false, true} {
		s := spec(writeTree(t, map[string]string{"run": "new"}), other)
		s.Version, s.Counter, s.Plain = "2.0.0", s.Counter+1, plain
		s.Variants[1].Path, s.Variants[1].Image = "", held
		path, next := build(t, s)
		require.Equal(t, was.Variants[1], next.Variants[1])
		require.NotEqual(t, was.Variants[0].Manifest, next.Variants[0].Manifest)
		require.NoError(t, open(t, path).Verify(t.Context()))
	}
}

// A faultyImage returns the same result for every chunk.
type faultyImage struct {
	bundle.Held
	err error
}

func (i faultyImage) ReadChunk(int, []byte) ([]byte, error) { return nil, i.err }

func TestExportFailsIfAChunkCannotBeRead(t *testing.T) {
	path, r := build(t, spec(writeTree(t, map[string]string{"x": "y"})))
	b, d := open(t, path), r.Variants[0].Manifest
	img := stored(t, b)[d]
	write := func(cause error) error {
		e, err := bundle.NewExport(b.ReleaseBytes(), b.ProvenanceBytes(), nil, map[manifest.Digest]bundle.Held{d: faultyImage{img, cause}}, nil)
		require.NoError(t, err)
		return e.Write(t.Context(), &bytes.Buffer{})
	}
	require.ErrorIs(t, write(manifest.ErrDigest), manifest.ErrDigest)
	require.ErrorContains(t, write(nil), "unexpected chunk length")
	for _, n := range []int{-1, len(img.Manifest().Chunks)} {
		_, err := img.ReadChunk(n, nil)
		require.ErrorIs(t, err, bundle.ErrNotHeld)
	}
}
