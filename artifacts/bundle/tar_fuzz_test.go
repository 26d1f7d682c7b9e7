package bundle

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// tarOf returns a tar file with these headers, whose files contain zeros.
func tarOf(t testing.TB, names ...tar.Header) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, h := range names {
		require.NoError(t, w.WriteHeader(&h))
		_, err := w.Write(make([]byte, h.Size))
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return b.Bytes()
}

// FuzzTar reads a tar file, alone or as two identical container layers. It must either be rejected
// or give an image that a robot accepts.
func FuzzTar(f *testing.F) {
	f.Add(tarOf(f, tar.Header{Name: "bin/run", Mode: 0o755, Typeflag: tar.TypeReg, Size: 3}, tar.Header{Name: "lib", Linkname: "bin", Typeflag: tar.TypeSymlink},
		tar.Header{Name: "bin/again", Linkname: "bin/run", Typeflag: tar.TypeLink}, tar.Header{Name: "bin/", Mode: 0o755, Typeflag: tar.TypeDir}), false)
	f.Add(tarOf(f, tar.Header{Name: "etc/.wh..wh..opq", Typeflag: tar.TypeReg}, tar.Header{Name: "loop", Linkname: "/loop/../loop", Typeflag: tar.TypeSymlink},
		tar.Header{Name: "loop/.wh.x", Typeflag: tar.TypeReg}, tar.Header{Name: "dev/null", Typeflag: tar.TypeChar}, tar.Header{Name: "loop/y", Typeflag: tar.TypeReg, Size: 3}), true)
	f.Fuzz(func(t *testing.T, data []byte, layered bool) {
		path := filepath.Join(t.TempDir(), "a.tar")
		require.NoError(t, os.WriteFile(path, data, 0o600))
		tr, err := openOf(t.Context(), path, func(tr *tree, real string, _ os.FileInfo) error {
			if !layered {
				return tr.openArchive(real)
			}
			return tr.openTwice(real)
		})
		if err != nil {
			return
		}
		m, err := tr.chunk(t.Context(), nil, func(*block) error { return nil })
		require.NoError(t, tr.close())
		if err == nil {
			require.NoError(t, m.Check())
			require.Equal(t, tr.bytes, m.Bytes())
		}
	})
}

// openTwice lists a tar file as two identical layers.
func (t *tree) openTwice(real string) error {
	a := &archiveSource{ctx: t.ctx, path: t.path}
	t.from = a
	f, err := os.Open(real)
	if err != nil {
		return err
	}
	body, err := a.track(f)
	if err == nil {
		body, err = a.decompress(body)
	}
	if err != nil {
		return err
	}
	return t.flattenLayers(a, 2, func(int) (*io.SectionReader, error) { return body, nil })
}
