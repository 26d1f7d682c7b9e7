package store

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store/storetest"
)

func TestModifiedAndAddedFilesAreListed(t *testing.T) {
	s := storetest.NewSample(3)
	dir := t.TempDir()
	img, err := Open(Config{Dir: filepath.Join(dir, "a"), Journal: filepath.Join(dir, "journal"), Manifest: s.Manifest})
	require.NoError(t, err)
	defer func() { require.NoError(t, img.Close()) }()
	for n := range s.Manifest.Chunks {
		require.NoError(t, img.WriteChunk(n, s.Chunk(n)))
	}
	require.NoError(t, img.Seal(t.Context()))
	altered := func() []string {
		names, err := img.Altered(t.Context())
		require.NoError(t, err)
		return names
	}
	require.Empty(t, altered())

	var files []manifest.Entry
	for _, e := range s.Manifest.Entries {
		if e.Kind == manifest.File && e.Bytes > 4 && !inSameChunk(img, files, e) {
			files = append(files, e)
		}
	}
	require.GreaterOrEqual(t, len(files), 3)
	path := func(n int) string { return filepath.Join(img.Dir(), files[n].Path) }
	for n := range 3 {
		require.NoError(t, os.Chmod(path(n), 0o644))
	}
	later := time.Now().Add(time.Minute)
	require.NoError(t, os.Chtimes(path(0), later, later)) // as if rewritten with the same content
	require.Empty(t, altered())
	require.True(t, img.Complete())

	require.NoError(t, os.Truncate(path(1), 1))
	f, err := os.OpenFile(path(2), os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("\x00\x01\x02\x03"), 0)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	require.NoError(t, os.Chtimes(path(2), later, later))
	require.Equal(t, []string{files[1].Path, files[2].Path}, altered())
	require.False(t, img.Complete(), "what is damaged is not handed out")

	added, err := img.Added(t.Context())
	require.NoError(t, err)
	require.Empty(t, added)
	dir0 := slices.IndexFunc(s.Manifest.Entries, func(e manifest.Entry) bool { return e.Kind == manifest.Dir })
	in := s.Manifest.Entries[dir0].Path
	for _, d := range []string{img.Dir(), filepath.Join(img.Dir(), in)} {
		require.NoError(t, os.Chmod(d, 0o755))
		require.NoError(t, os.MkdirAll(filepath.Join(d, "__pycache__"), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(d, "zz-settings.json"), []byte("{}"), 0o644))
	}
	added, err = img.Added(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{in + "/zz-settings.json", "zz-settings.json"}, added)
}

// inSameChunk reports whether e shares a chunk with any of files.
func inSameChunk(img *Image, files []manifest.Entry, e manifest.Entry) bool {
	first, end := img.chunksOf(img.find(e.Path))
	for _, f := range files {
		if from, to := img.chunksOf(img.find(f.Path)); first < to && from < end {
			return true
		}
	}
	return false
}
