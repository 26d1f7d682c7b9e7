package store

import (
	"archive/tar"
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	benchFiles     = 100_000
	benchFileBytes = 1 << 10
	benchRunChunks = 8 // chunks per write, as in a download on a fast link
)

// workspace returns the manifest and the content of an image with many small files, 100 per
// directory.
func workspace() (*manifest.Manifest, []byte) {
	stream := make([]byte, benchFiles*benchFileBytes)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(stream)
	m := &manifest.Manifest{
		Format: manifest.Format, PieceBytes: manifest.PieceBytesFor(int64(len(stream))),
		Entries: []manifest.Entry{{Path: "install", Kind: manifest.Dir, Mode: 0o755}},
	}
	for n := range benchFiles {
		dir := fmt.Sprintf("install/package%04d", n/100)
		if n%100 == 0 {
			m.Entries = append(m.Entries, manifest.Entry{Path: dir, Kind: manifest.Dir, Mode: 0o755},
				manifest.Entry{Path: dir + "/share", Kind: manifest.Dir, Mode: 0o755})
		}
		m.Entries = append(m.Entries, manifest.Entry{Path: fmt.Sprintf("%s/share/file%02d", dir, n%100), Kind: manifest.File, Mode: 0o644, Bytes: benchFileBytes})
	}
	for rest := stream; len(rest) > 0; {
		n := min(len(rest), manifest.AverageChunkBytes+100) // chunks do not end where files do
		m.Chunks = append(m.Chunks, manifest.Chunk{Digest: manifest.Sum(rest[:n]), Bytes: uint32(n)})
		rest = rest[n:]
	}
	return m, stream
}

// archive writes the image as a tar file.
func archive(b *testing.B, path string, m *manifest.Manifest, stream []byte) {
	f, err := os.Create(path)
	require.NoError(b, err)
	buffered := bufio.NewWriterSize(f, 1<<20)
	w := tar.NewWriter(buffered)
	for _, e := range m.Entries {
		h := &tar.Header{Name: e.Path, Mode: int64(e.Mode), Size: int64(e.Bytes), Typeflag: tar.TypeReg}
		if e.Kind == manifest.Dir {
			h.Typeflag = tar.TypeDir
		}
		require.NoError(b, w.WriteHeader(h))
		_, err := w.Write(stream[:e.Bytes])
		require.NoError(b, err)
		stream = stream[e.Bytes:]
	}
	require.NoError(b, w.Close())
	require.NoError(b, buffered.Flush())
	require.NoError(b, f.Close())
}

// BenchmarkTree writes a tree of 100,000 files, seals it, reopens it, reads it, and copies it to
// another slot. It alternates with tar -x and a sync of the same tree. Each step is reported in
// seconds. x-tar is the time for writing and sealing as a multiple of the time for tar.
func BenchmarkTree(b *testing.B) {
	m, stream := workspace()
	dir := b.TempDir()
	packed := filepath.Join(dir, "tree.tar")
	archive(b, packed, m, stream)
	run := func(name string, args ...string) {
		out, err := exec.CommandContext(b.Context(), name, args...).CombinedOutput()
		require.NoError(b, err, "%s: %s", name, out)
	}
	took := map[string]time.Duration{}
	measure := func(what string, f func()) {
		start := time.Now()
		f()
		took[what] += time.Since(start)
	}
	for b.Loop() {
		out := filepath.Join(dir, "tar")
		require.NoError(b, os.Mkdir(out, 0o755))
		run("sync", "-f", dir)
		measure("tar", func() {
			run("tar", "-x", "-C", out, "-f", packed)
			run("sync", "-f", dir)
		})
		require.NoError(b, os.RemoveAll(out))
		run("sync", "-f", dir)

		s := slot{dir: filepath.Join(dir, "slot"), journal: filepath.Join(dir, "journal")}
		var img *testImage
		measure("fetch", func() {
			img = openSlot(b, s, m)
			rest := stream
			for n := 0; n < len(m.Chunks); n += benchRunChunks {
				bytes := 0
				for _, c := range m.Chunks[n:min(n+benchRunChunks, len(m.Chunks))] {
					bytes += int(c.Bytes)
				}
				_, err := img.WriteRun(n, rest[:bytes])
				require.NoError(b, err)
				rest = rest[bytes:]
			}
			require.NoError(b, img.Flush())
		})
		measure("stage", func() { require.NoError(b, img.Seal(b.Context())) })
		require.NoError(b, img.Close())
		measure("open", func() { img = openSlot(b, s, m) })
		require.True(b, img.Sealed())
		measure("read", func() {
			var buf []byte
			for n := 0; n < len(m.Chunks); n += benchRunChunks {
				var err error
				buf, err = img.ReadRun(n, min(n+benchRunChunks, len(m.Chunks)), buf)
				require.NoError(b, err)
			}
		})
		other := slot{dir: filepath.Join(dir, "other"), journal: filepath.Join(dir, "other.journal")}
		measure("copy", func() {
			next := openSlot(b, other, m)
			_, _, err := next.CopyFrom(img.Image)
			require.NoError(b, err)
			require.NoError(b, next.Close())
		})
		require.NoError(b, Remove(other.dir))
		require.NoError(b, img.Close())
		measure("remove", func() { require.NoError(b, Remove(s.dir)) })
	}
	for what, t := range took {
		b.ReportMetric(t.Seconds()/float64(b.N), what+"-s")
	}
	b.ReportMetric((took["fetch"]+took["stage"]).Seconds()/took["tar"].Seconds(), "x-tar")
}
