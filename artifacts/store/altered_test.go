package store

import (
	"context"
	"errors"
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
		require.NoError(t, os.Chmod(path(n), os.FileMode(files[n].Mode)|0o200))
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

func TestAlteredFindsEachKindOfChangeAndRemembersIt(t *testing.T) {
	overwrite := func(flag int) func(string) error {
		return func(path string) error {
			f, err := os.OpenFile(path, os.O_WRONLY|flag, 0)
			if err != nil {
				return err
			}
			_, err = f.WriteString("X")
			return errors.Join(err, f.Close())
		}
	}
	for name, change := range map[string]func(string) error{
		"overwritten": overwrite(0),
		"appended":    overwrite(os.O_APPEND),
		"mode":        func(path string) error { return os.Chmod(path, 0o644) },
		"removed":     os.Remove,
	} {
		t.Run(name, func(t *testing.T) {
			m := &manifest.Manifest{Format: manifest.Format, PieceBytes: manifest.PieceBytesFor(3), Chunks: []manifest.Chunk{{Digest: manifest.Sum([]byte("abc")), Bytes: 3}}}
			for _, p := range []string{"a", "b", "c"} {
				m.Entries = append(m.Entries, manifest.Entry{Path: p, Kind: manifest.File, Mode: 0o755, Bytes: 1})
			}
			cfg := Config{Dir: t.TempDir(), Journal: filepath.Join(t.TempDir(), "journal"), Manifest: m}
			img, err := Open(cfg)
			require.NoError(t, err)
			require.NoError(t, img.WriteChunk(0, []byte("abc")))
			require.NoError(t, img.Seal(t.Context()))
			for _, p := range []string{"a", "b", "c", "."} {
				require.NoError(t, os.Chmod(filepath.Join(cfg.Dir, p), 0o755))
				require.NoError(t, os.Chtimes(filepath.Join(cfg.Dir, p), time.Time{}, time.Now().Add(-2*time.Hour)))
			}
			require.NoError(t, os.Chtimes(cfg.Journal, time.Time{}, time.Now().Add(-time.Hour)))
			require.NoError(t, change(filepath.Join(cfg.Dir, "b")))
			for range 2 { // the second round follows a restart
				names, err := img.Altered(t.Context())
				require.NoError(t, err)
				require.Equal(t, []string{"b"}, names)
				require.NoError(t, img.Close())
				cfg.ReadOnly = true
				img, err = Open(cfg)
				require.NoError(t, err)
			}
			require.NoError(t, img.Close())
		})
	}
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

func TestAlteredNamesEachModifiedFileOfAChunk(t *testing.T) {
	s := storetest.NewSample(1)
	img := openSlot(t, installed(t, s), s.Manifest)
	names, later := []string{"bin/helper", "etc/conf"}, time.Now().Add(time.Minute)
	for _, name := range names {
		overwrite(t, filepath.Join(img.Dir(), name))
		require.NoError(t, os.Chtimes(filepath.Join(img.Dir(), name), later, later))
	}
	got, err := img.Altered(t.Context())
	require.NoError(t, err)
	require.Equal(t, names, got)

	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = img.Altered(cancelled)
	require.ErrorIs(t, err, context.Canceled)
	require.NoError(t, os.Remove(img.slot.journal))
	_, err = img.Altered(t.Context())
	require.ErrorIs(t, err, os.ErrNotExist)
	require.NoError(t, img.Close())
	_, err = img.Altered(t.Context())
	require.ErrorIs(t, err, ErrClosed)
	_, err = img.Added(t.Context())
	require.ErrorIs(t, err, ErrClosed)
}
