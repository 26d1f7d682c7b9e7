package bundle_test

import (
	"crypto/ed25519"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
)

func builtWithLocks(t *testing.T, record []byte) *bundle.Bundle {
	dir, out := t.TempDir(), filepath.Join(t.TempDir(), "a.star")
	for _, name := range []string{".a", "run"} { // sorted before and after LocksFile
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(name), 0o755))
	}
	spec := bundle.Spec{Component: "app", Version: "1", Counter: 1, Variants: []bundle.VariantSpec{{Name: "all", Path: dir, Locks: record}}}
	_, err := bundle.Build(t.Context(), spec, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), out, nil)
	require.NoError(t, err)
	b, err := bundle.Open(out)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, b.Close()) })
	return b
}

// Locks survive a round trip, even across many chunks, and add no requirement for robots.
func TestLocksTravelInTheImage(t *testing.T) {
	large := make([]byte, bundle.MaxLocksBytes)
	_, err := rand.NewChaCha8([32]byte{}).Read(large)
	require.NoError(t, err)
	for _, record := range [][]byte{nil, []byte("{}"), large} {
		b := builtWithLocks(t, record)
		v := b.Release().Variants[0]
		require.Empty(t, v.Requires)
		img, err := b.Image(v.Manifest)
		require.NoError(t, err)
		got, err := bundle.Locks(img)
		require.NoError(t, err)
		require.Equal(t, record, got)
	}
}

func TestProvenanceOfAnotherRelease(t *testing.T) {
	a, b := builtWithLocks(t, []byte("a")), builtWithLocks(t, []byte("b"))
	_, _, err := bundle.OpenProvenance(a.ProvenanceBytes(), a.Release())
	require.NoError(t, err)
	_, _, err = bundle.OpenProvenance(a.ProvenanceBytes(), b.Release())
	require.Error(t, err)
	other := *b.Release()
	other.Provenance = a.Release().Provenance
	_, _, err = bundle.OpenProvenance(a.ProvenanceBytes(), &other)
	require.ErrorContains(t, err, "a different release")
}

func TestBuildRefusesInvalidRecords(t *testing.T) {
	for want, change := range map[string]func(*bundle.Spec){
		"JSON":                    func(s *bundle.Spec) { s.Variants[0].Packages = []byte("{") },
		"lockfile record exceeds": func(s *bundle.Spec) { s.Variants[0].Locks = make([]byte, bundle.MaxLocksBytes+1) },
		"source revision exceeds": func(s *bundle.Spec) { s.Source = strings.Repeat("x", bundle.MaxSourceBytes+1) },
	} {
		s, out := spec(writeTree(t, map[string]string{"x": "y"})), filepath.Join(t.TempDir(), "x.star")
		change(&s)
		_, err := bundle.Build(t.Context(), s, builder, out, nil)
		require.ErrorContains(t, err, want)
		require.NoFileExists(t, out)
	}
}
