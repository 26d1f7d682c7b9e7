package bundle

import (
	"crypto/ed25519"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// robotTree writes a realistic tree of 1 GiB. Two fifths are programs and text, made of two copies
// of Go's own files. The rest is incompressible, like model weights.
func robotTree(b *testing.B) (dir string, bytes int64) {
	dir = b.TempDir()
	root, err := exec.CommandContext(b.Context(), "go", "env", "GOROOT").Output()
	require.NoError(b, err)
	for _, part := range []string{"bin", "pkg", "src"} {
		from := os.DirFS(filepath.Join(strings.TrimSpace(string(root)), part))
		require.NoError(b, errors.Join(os.CopyFS(filepath.Join(dir, part), from), os.CopyFS(filepath.Join(dir, "other", part), inverted{from})))
	}
	t, err := openTree(b.Context(), dir, Reading{})
	require.NoError(b, err)
	require.NoError(b, t.close())
	model := make([]byte, 1<<30-t.bytes)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(model)
	require.NoError(b, os.WriteFile(filepath.Join(dir, "model"), model, 0o644))
	return dir, 1 << 30
}

// inverted inverts every bit of every file. The result compresses equally well but shares no chunk.
type inverted struct{ fs.FS }

func (i inverted) ReadDir(name string) ([]fs.DirEntry, error) { return fs.ReadDir(i.FS, name) }

func (i inverted) Open(name string) (fs.File, error) {
	f, err := i.FS.Open(name)
	return invertedFile{f}, err
}

type invertedFile struct{ fs.File }

func (f invertedFile) Read(p []byte) (int, error) {
	n, err := f.File.Read(p)
	for i := range p[:n] {
		p[i] ^= 0xff
	}
	return n, err
}

// BenchmarkBuild examines a tree and builds a release, alternating with tar piped into zstd -1 on
// all processors. The metric x-zstd is the ratio of the median times.
func BenchmarkBuild(b *testing.B) {
	dir, bytes := robotTree(b)
	out := filepath.Join(b.TempDir(), "out")
	_, key, err := ed25519.GenerateKey(nil)
	require.NoError(b, err)
	spec := Spec{Component: "app", Version: "1", Counter: 1, Variants: []VariantSpec{{Name: "all", Path: dir, Run: []string{"bin/go"}}}}
	var ours, theirs []time.Duration
	for b.Loop() {
		require.NoError(b, errors.Join(os.RemoveAll(out+".zst"), os.RemoveAll(out+".star")))
		unix.Sync()
		start := time.Now()
		said, err := exec.CommandContext(b.Context(), "sh", "-c", `tar -c -C "$0" . | zstd -q -1 -T0 -f -o "$1"`, dir, out+".zst").CombinedOutput()
		theirs = append(theirs, time.Since(start))
		require.NoError(b, err, "%s", said)

		unix.Sync() // otherwise the build's sync would also flush zstd's output
		start = time.Now()
		spec.Examined = &Examined{}
		_, err = spec.Examined.Examine(dir, Reading{})
		require.NoError(b, err)
		_, err = Build(b.Context(), spec, key, out+".star", nil)
		ours = append(ours, time.Since(start))
		require.NoError(b, err)
	}
	star, err := os.Stat(out + ".star")
	zst, errZst := os.Stat(out + ".zst")
	require.NoError(b, errors.Join(err, errZst))
	b.ReportMetric(float64(star.Size())/float64(zst.Size()), "x-size")
	b.SetBytes(bytes)
	median := func(all []time.Duration) float64 { return slices.Sorted(slices.Values(all))[len(all)/2].Seconds() }
	b.ReportMetric(median(ours), "build-s")
	b.ReportMetric(median(theirs), "zstd-s")
	b.ReportMetric(median(ours)/median(theirs), "x-zstd")
}
