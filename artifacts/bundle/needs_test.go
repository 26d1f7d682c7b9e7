package bundle

import (
	"crypto/ed25519"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A .star file can hold a release with needs.
func TestAReleaseWithNeedsInAFile(t *testing.T) {
	in, out := filepath.Join(t.TempDir(), "in"), filepath.Join(t.TempDir(), "x.star")
	require.NoError(t, os.WriteFile(in, []byte("starling"), 0o644))
	spec := Spec{Component: "nav", Version: "1", Counter: 1, Variants: []VariantSpec{{Name: "all", Path: in}}}
	for _, needs := range [][]manifest.Need{{}, {{Component: "models", Counter: 2}, {Component: "maps", Counter: 7}}} {
		spec.Needs = needs
		built, err := Build(t.Context(), spec, ed25519.NewKeyFromSeed(make([]byte, 32)), out, nil)
		require.NoError(t, err)
		b, err := Open(out)
		require.NoError(t, err)
		require.Equal(t, built.Ref(), b.Release().Ref())
		require.Equal(t, built.Format, b.Release().Format)
		require.ElementsMatch(t, needs, b.Release().Needs)
		require.EqualValues(t, Format, b.header.format)
		require.NoError(t, b.Close())
	}
}

// A release in a future format is reported as such, not as damage.
func TestAReleaseOfAFutureFormatIsNotDamaged(t *testing.T) {
	data, x := parts(t)
	r, err := manifest.DecodeRelease(x.Release)
	require.NoError(t, err)
	r.Format = manifest.ReleaseFormat + 1
	x.Release = r.Encode()
	path := filepath.Join(t.TempDir(), "x.star")
	forge(t, path, x.Format, data, canonical.Encode(&x))
	_, err = Open(path)
	require.ErrorIs(t, err, canonical.ErrFuture)
	require.NotErrorAs(t, err, new(*DamagedError))
}
