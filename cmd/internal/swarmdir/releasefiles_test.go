package swarmdir

import (
	"crypto/ed25519"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/node"
)

func TestObsoleteReleaseFilesAreRemoved(t *testing.T) {
	h, source := Dir(t.TempDir()), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(source, "run"), []byte("#!/bin/sh\n"), 0o755))
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	signed := make([]node.ReleaseView, 17)
	for i := range signed {
		path, record := h.DefaultReleaseFile("app", fmt.Sprint(i))
		rel, err := bundle.Build(t.Context(), bundle.Spec{
			Component: "app", Version: fmt.Sprint(i), Counter: uint64(i + 1), Variants: []bundle.VariantSpec{{Name: "all", Path: source}},
		}, key, path, nil)
		require.NoError(t, err)
		require.NoError(t, os.Chtimes(path, time.Time{}, time.Unix(int64(1e9+i), 0)))
		require.NoError(t, record())
		signed[i].ReleaseName = node.ReleaseName{Component: "app", Counter: rel.Counter, Digest: rel.Digest()}
	}
	remove := func() (names []string) {
		files, err := h.ReleaseFiles(signed)
		require.NoError(t, err)
		files, err = h.RemoveReleaseFiles(files, false)
		require.NoError(t, err)
		for _, f := range files {
			require.NoFileExists(t, f.Path)
			names = append(names, filepath.Base(f.Path))
		}
		return names
	}

	signed[4].Active = true
	signed[0].Digest[0]++ // never signed
	require.Empty(t, remove(), "an older agent does not report which releases are in use")

	signed[4].InUse, signed[1].InUse = "active", "pinned on r1"
	signed[16].Quarantined = true
	signed[5].Variants = []string{"all"}                                          // signed, but not imported
	require.NoError(t, os.Chtimes(h.Path("app-2.star"), time.Time{}, time.Now())) // rebuilt by the user
	_, record := h.DefaultReleaseFile("app", "2")
	require.NoError(t, record())
	require.NoError(t, os.WriteFile(h.Path(".app-99.star.123"), nil, 0o600))
	require.Equal(t, []string{"app-0.star", "app-3.star", "app-6.star", "app-7.star", "app-16.star"}, remove())
	require.NoFileExists(t, h.Path(".app-99.star.123"))
	require.NoFileExists(t, h.Path(receiptDir, "app-0.star"))
	require.Empty(t, remove())
}
