package bundle

import (
	"archive/tar"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
)

func archiveSpec(t *testing.T, headers ...tar.Header) Spec {
	path := filepath.Join(t.TempDir(), "a.tar")
	require.NoError(t, os.WriteFile(path, tarOf(t, headers...), 0o600))
	return Spec{Component: "app", Version: "1", Counter: 1, Variants: []VariantSpec{{Name: "all", Path: path}}}
}

func TestDeepNamesInArchives(t *testing.T) {
	deep := strings.Repeat("a/", 40_000) + "f"
	for want, headers := range map[string][]tar.Header{
		`1 path is invalid.*\(80001 bytes\)`: {{Name: deep}},
		`1 symlink has an invalid target`:    {{Name: "l", Typeflag: tar.TypeSymlink, Linkname: deep}, {Name: "l/f"}},
		`1 path is invalid.*\(\d{5} bytes\)`: {{Name: "l", Typeflag: tar.TypeSymlink, Linkname: "l/" + deep[:1000]}, {Name: "l/f"}},
	} {
		err := Check(t.Context(), archiveSpec(t, headers...))
		require.Error(t, err)
		require.Regexp(t, want, err.Error())
		require.Less(t, len(err.Error()), 600)
	}
	require.NoError(t, Check(t.Context(), archiveSpec(t, tar.Header{Name: deep[:1022] + "ff"})))
}

func TestAddedFilesCountTowardsTheNameLimit(t *testing.T) {
	slowtest.Skip(t)
	const depth = 32
	var headers []tar.Header
	for i := range manifest.MaxEntries / depth {
		headers = append(headers, tar.Header{Name: fmt.Sprint(i) + strings.Repeat("/a", depth-1)})
	}
	spec := archiveSpec(t, headers...)
	require.NoError(t, Check(t.Context(), spec))
	spec.Variants[0].Locks = []byte("{}")
	require.ErrorIs(t, Check(t.Context(), spec), errNames)
}

func TestCheckRefusesAnOversizedManifest(t *testing.T) {
	slowtest.Skip(t)
	var headers []tar.Header
	for i := range 300 {
		headers = append(headers, tar.Header{Name: fmt.Sprint(i) + strings.Repeat("/a", 500)})
	}
	require.ErrorContains(t, Check(t.Context(), archiveSpec(t, headers...)), "file list exceeds 64 MiB")
}

func TestCancellationStopsListingAndUnpacking(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	archive := archiveSpec(t, tar.Header{Name: "f"}).Variants[0].Path
	for _, path := range []string{archive, filepath.Dir(archive)} {
		_, err := new(Examined).ExamineContext(ctx, path, Reading{})
		require.EqualError(t, err, context.Canceled.Error())
	}
	a, content := &archiveSource{ctx: ctx}, strings.NewReader("abc")
	_, err := a.spoolAll(content)
	require.Error(t, err)
	require.Equal(t, 3, content.Len())
	require.NoError(t, a.close())
}

func TestUnpackingStopsAtTheSizeLimit(t *testing.T) {
	a := &archiveSource{ctx: t.Context()}
	_, err := a.spoolAll(strings.NewReader("abc"))
	require.NoError(t, err)
	a.spool.end = maxSpool - 2
	n, err := a.spool.Write(zeros[:2])
	require.NoError(t, err)
	require.Equal(t, 2, n)
	_, err = a.spool.Write(zeros[:1])
	require.ErrorIs(t, err, errSpool)
	require.NoError(t, a.close())
}
