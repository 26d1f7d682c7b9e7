package archives_test

import (
	"archive/zip"
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/sorairolake/lzip-go"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	_ "github.com/starling-swarm/starling/cmd/internal/archives"
)

type zipName struct {
	path, body string
	mode       fs.FileMode
}

func zipOf(t testing.TB, names ...zipName) []byte {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, n := range names {
		h := &zip.FileHeader{Name: n.path, Method: zip.Deflate}
		if n.mode != 0 {
			h.SetMode(n.mode)
		}
		f, err := w.CreateHeader(h)
		require.NoError(t, err)
		_, err = f.Write([]byte(n.body))
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return b.Bytes()
}

func writeFile(t *testing.T, name string, data []byte) string {
	p := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(p, data, 0o644))
	return p
}

// imageOf builds a release from path and returns the digest and the entries of its image.
func imageOf(t *testing.T, path string) (manifest.Digest, []manifest.Entry, error) {
	out := filepath.Join(t.TempDir(), "x.star")
	s := bundle.Spec{Component: "nav", Version: "1", Counter: 1, Variants: []bundle.VariantSpec{{Name: "all", Path: path}}}
	r, err := bundle.Build(t.Context(), s, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), out, nil)
	if err != nil {
		return manifest.Digest{}, nil, err
	}
	b, err := bundle.Open(out)
	require.NoError(t, err)
	defer b.Close()
	require.NoError(t, b.Verify(t.Context()))
	m, err := b.Manifest(r.Variants[0].Manifest)
	require.NoError(t, err)
	return m.Digest(), m.Entries, nil
}

// tree creates a directory to pack.
func tree(t *testing.T) string {
	dir := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "bin"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "bin/nav"), bytes.Repeat([]byte("navigates, "), 1<<15), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "map"), []byte("map"), 0o644))
	require.NoError(t, os.Symlink("nav", filepath.Join(dir, "bin/latest")))
	return dir
}

// TestArchivesOfOtherToolsMatchTheirDirectory compares archives written by other programs with the
// directory that they packed.
func TestArchivesOfOtherToolsMatchTheirDirectory(t *testing.T) {
	dir := tree(t)
	want, _, err := imageOf(t, dir)
	require.NoError(t, err)
	plain := filepath.Join(t.TempDir(), "a.tar")
	out, err := exec.Command("tar", "-cf", plain, "-C", dir, ".").CombinedOutput()
	require.NoError(t, err, "%s", out)
	for name, pack := range map[string]string{
		"a.txz": "xz -9 -c a.tar", "A.TAR.XZ": "xz -T2 --block-size=10000 -c a.tar", "a.tar.lzma": "xz --format=lzma -c a.tar", "x86.tar.xz": "xz --x86 --lzma2 -c a.tar",
		"a.tar.lz4": "lz4 -c a.tar", "a.tbz2": "bzip2 -c a.tar", "a.tar.zst": "zstd -q -c a.tar", "app": "xz -c a.tar",
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.Command("sh", "-c", pack)
			cmd.Dir = filepath.Dir(plain)
			data, err := cmd.Output()
			if err != nil {
				t.Skipf("%s: %v", pack, err)
			}
			got, _, err := imageOf(t, writeFile(t, name, data))
			require.NoError(t, err)
			require.Equal(t, want, got)
			_, _, err = imageOf(t, writeFile(t, name+".tar", data[:len(data)-len(data)/3]))
			require.Error(t, err, "cut off")
		})
	}
	t.Run("a.tlz", func(t *testing.T) { // lzip is rarely installed
		data, err := os.ReadFile(plain)
		require.NoError(t, err)
		var b bytes.Buffer
		w := lzip.NewWriter(&b)
		_, err = w.Write(data)
		require.NoError(t, err)
		require.NoError(t, w.Close())
		got, _, err := imageOf(t, writeFile(t, "a.tlz", b.Bytes()))
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
	t.Run("zip", func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "a.zip")
		cmd := exec.Command("zip", "-qry", path, ".")
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Skipf("no zip here: %v %s", err, out)
		}
		got, _, err := imageOf(t, path)
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
}

func TestZip(t *testing.T) {
	_, got, err := imageOf(t, writeFile(t, "A.ZIP", zipOf(t, zipName{"bin/", "", fs.ModeDir | 0o700}, zipName{"bin/nav", "program", 0o755},
		zipName{"bin/latest", "nav", fs.ModeSymlink | 0o777}, zipName{"share/map.txt", "map", 0o640})))
	require.NoError(t, err)
	require.Equal(t, []manifest.Entry{
		{Path: "bin", Kind: manifest.Dir, Mode: 0o755}, {Path: "bin/latest", Kind: manifest.Link, Target: "nav"}, {Path: "bin/nav", Kind: manifest.File, Mode: 0o755, Bytes: 7},
		{Path: "share", Kind: manifest.Dir, Mode: 0o755}, {Path: "share/map.txt", Kind: manifest.File, Mode: 0o644, Bytes: 3},
	}, got)

	// Older Windows programs separate path elements with backslashes.
	_, got, err = imageOf(t, writeFile(t, "w.zip", zipOf(t, zipName{`bin\nav.txt`, "x", 0})))
	require.NoError(t, err)
	require.Equal(t, "bin/nav.txt", got[1].Path)

	_, _, err = imageOf(t, writeFile(t, "o.zip", zipOf(t, zipName{"../x", "x", 0o644}, zipName{"l", "/etc/gone", fs.ModeSymlink}, zipName{"ok", "", 0o644})))
	require.ErrorContains(t, err, `"../x"`)
	require.ErrorContains(t, err, `"l" -> /etc/gone`)
	_, _, err = imageOf(t, writeFile(t, "c.zip", []byte("PK\x03\x04 and no more")))
	require.ErrorContains(t, err, "invalid or truncated zip file")

	// A zip file with another extension, such as a jar, is not unpacked.
	_, got, err = imageOf(t, writeFile(t, "app.jar", zipOf(t, zipName{"a", "x", 0o644})))
	require.NoError(t, err)
	require.Equal(t, "app.jar", got[0].Path)
}

// A zip file's times decide whether Python bytecode matches its source.
func TestZipKeepsOnlyCurrentBytecode(t *testing.T) {
	saved := time.Unix(1_700_000_000, 0)
	header := binary.LittleEndian.AppendUint32([]byte("\xa7\x0d\r\n\x00\x00\x00\x00"), uint32(saved.Unix()))
	bytecode := string(binary.LittleEndian.AppendUint32(header, 6))
	for modified, entries := range map[time.Time]int{saved: 3, saved.Add(time.Hour): 2} {
		var b bytes.Buffer
		w := zip.NewWriter(&b)
		for name, body := range map[string]string{"m.py": "x = 1\n", "__pycache__/m.cpython-311.pyc": bytecode} {
			h := &zip.FileHeader{Name: name, Modified: saved.Add(time.Minute)}
			if name == "m.py" {
				h.Modified = modified
			}
			f, err := w.CreateHeader(h)
			require.NoError(t, err)
			_, err = f.Write([]byte(body))
			require.NoError(t, err)
		}
		require.NoError(t, w.Close())
		_, listed, err := imageOf(t, writeFile(t, "app.zip", b.Bytes()))
		require.NoError(t, err)
		require.Len(t, listed, entries)
	}
}
