package bundle_test

import (
	"crypto/ed25519"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
)

func examined(t *testing.T, s bundle.Spec) (bundle.Spec, *bundle.Found) {
	s.Examined = &bundle.Examined{}
	t.Cleanup(func() { require.NoError(t, s.Examined.Close()) })
	found, err := s.Examined.Examine(s.Variants[0].Path, bundle.Reading{})
	require.NoError(t, err)
	return s, found
}

func TestBuildReusesAnExaminedArchive(t *testing.T) {
	s := spec(writeFile(t, "app.tar.gz", gzipped(t, appTar(t))))
	s.Variants[0].Locks = []byte("pins")
	_, want := build(t, s)

	s, found := examined(t, s)
	names := slices.Clone(found.Entries)
	out := t.TempDir()
	t.Setenv("TMPDIR", filepath.Join(out, "nowhere")) // decompressing again would fail
	_, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	got, err := bundle.Build(t.Context(), s, key, filepath.Join(out, "a.star"), nil)
	require.NoError(t, err)
	require.Equal(t, want.Variants, got.Variants)
	require.Equal(t, names, found.Entries)

	_, err = bundle.Build(t.Context(), s, key, filepath.Join(out, "b.star"), nil)
	require.ErrorContains(t, err, "nowhere", "one build takes it")
}

func TestBuildRefusesAFileChangedAfterExamine(t *testing.T) {
	dir := writeTree(t, map[string]string{"key.pem": "nothing"})
	s, _ := examined(t, spec(dir))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "key.pem"), []byte("-----BEGIN PRIVATE KEY-----"), 0o644))
	_, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	_, err = bundle.Build(t.Context(), s, key, filepath.Join(t.TempDir(), "a.star"), nil)
	require.ErrorContains(t, err, "key.pem")
	require.ErrorContains(t, err, "changed")
}

func TestBuildRefusesFaultsFoundByExamine(t *testing.T) {
	dir := writeTree(t, map[string]string{"ok": "fine"})
	require.NoError(t, os.Symlink("../x", filepath.Join(dir, "out")))
	s, found := examined(t, spec(dir))
	require.Len(t, found.Faults, 1)
	_, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	_, err = bundle.Build(t.Context(), s, key, filepath.Join(t.TempDir(), "a.star"), nil)
	require.ErrorContains(t, err, "outside the image")
}
