package component

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
)

// The download of an announced pack that no member has times out.
func TestUnavailablePackTimesOut(t *testing.T) {
	r, n := newLone(t)
	random := make([]byte, 300<<10)
	rand.Read(random)
	file := filepath.Join(t.TempDir(), delta.PackFile)
	require.NoError(t, os.WriteFile(file, random, 0o600))
	pm, err := bundle.BuildImage(t.Context(), file, nil)
	require.NoError(t, err)
	n.manifest = pm
	img, err := store.Open(store.Config{Dir: filepath.Join(t.TempDir(), "slot"), Journal: filepath.Join(t.TempDir(), "journal"), Manifest: pm})
	require.NoError(t, err)
	defer img.Close()
	x := &delta.Notice{Pack: pm.Digest(), Bytes: 300 << 10}
	_, err = r.fetchPack(t.Context(), manifest.Digest{}, x, img, 300*time.Millisecond, func(int) {})
	require.ErrorIs(t, err, errStalled)
	x.Bytes++
	_, err = r.fetchPack(t.Context(), manifest.Digest{}, x, img, time.Minute, func(int) {})
	require.ErrorIs(t, err, delta.ErrBad, "the manifest is not that of such a pack")
}
