package inventory

import (
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// BenchmarkImport imports a tree of 100,000 files of 1 KiB and restarts with it, alternating with
// tar -x and a sync of the same tree. Each part is reported in seconds. x-tar is the ratio of the
// import time to tar's time.
func BenchmarkImport(b *testing.B) {
	dir := b.TempDir()
	tree := filepath.Join(dir, "tree")
	data, r := make([]byte, 1<<10), rand.NewChaCha8([32]byte{1})
	for n := range 100_000 {
		share := filepath.Join(tree, fmt.Sprintf("package%04d/share", n/100))
		if n%100 == 0 {
			require.NoError(b, os.MkdirAll(share, 0o755))
		}
		_, _ = r.Read(data)
		require.NoError(b, os.WriteFile(filepath.Join(share, fmt.Sprintf("file%02d", n%100)), data, 0o644))
	}
	run := func(name string, args ...string) {
		out, err := exec.CommandContext(b.Context(), name, args...).CombinedOutput()
		require.NoError(b, err, "%s: %s", name, out)
	}
	packed := filepath.Join(dir, "tree.tar")
	run("tar", "-c", "-C", tree, "-f", packed, ".")
	spec := bundle.Spec{Component: "app", Version: "1", Counter: 1, Variants: []bundle.VariantSpec{{Name: "all", Path: tree, Run: []string{"run"}}}}
	_, err := bundle.Build(b.Context(), spec, ed25519.NewKeyFromSeed(make([]byte, 32)), filepath.Join(dir, "tree.star"), nil)
	require.NoError(b, err)
	star, err := bundle.Open(filepath.Join(dir, "tree.star"))
	require.NoError(b, err)
	img, err := star.Image(star.Release().Variants[0].Manifest)
	require.NoError(b, err)

	took := map[string]time.Duration{}
	measure := func(what string, f func()) {
		run("sync", "-f", dir)
		start := time.Now()
		f()
		took[what] += time.Since(start)
	}
	for b.Loop() {
		out := filepath.Join(dir, "tar")
		require.NoError(b, os.Mkdir(out, 0o755))
		measure("tar", func() {
			run("tar", "-x", "-C", out, "-f", packed)
			run("sync", "-f", dir)
		})
		require.NoError(b, os.RemoveAll(out))

		open := func() *Cache {
			c := New(filepath.Join(dir, "images"), verified.NewDocuments(filepath.Join(dir, "docs")), 0,
				func(join.DocumentKind, manifest.Digest) bool { return false }, slog.New(slog.DiscardHandler))
			c.Hold = func(artifacts.Store) func() { return func() {} }
			return c
		}
		c := open()
		measure("import", func() { require.NoError(b, c.Import(b.Context(), img, func(int64) {})) })
		require.NoError(b, c.Close())
		c = open()
		measure("start", func() { require.NoError(b, c.Resume(b.Context())) })
		require.True(b, c.At(img.Manifest().Digest()).Sealed())
		measure("remove", func() { require.NoError(b, c.Remove(img.Manifest().Digest())) })
		require.NoError(b, c.Close())
	}
	require.NoError(b, star.Close())
	for what, t := range took {
		b.ReportMetric(t.Seconds()/float64(b.N), what+"-s")
	}
	b.ReportMetric(took["import"].Seconds()/took["tar"].Seconds(), "x-tar")
}
