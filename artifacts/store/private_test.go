package store

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

func TestOnlyFilesWithEnvironmentValuesMayBePrivate(t *testing.T) {
	for _, c := range []struct {
		file, dir string
		intact    bool
	}{
		{manifest.SettingsFile, "z", true},
		{"nav.conf", manifest.ComposeImages, true},
		{"nav.conf", "z", false},
	} {
		dir := filepath.Join(t.TempDir(), "slot")
		img, err := Open(Config{Dir: dir, Journal: dir + ".journal", Manifest: &manifest.Manifest{Format: 1, PieceBytes: 128 << 10, Entries: []manifest.Entry{
			{Path: c.file, Kind: manifest.File, Mode: 0o644}, {Path: c.dir, Kind: manifest.Dir, Mode: 0o755},
		}}})
		require.NoError(t, err)
		require.NoError(t, img.Seal(t.Context()))
		require.NoError(t, os.Chmod(filepath.Join(dir, c.file), 0o400))
		require.Equal(t, c.intact, img.compareShape() == nil, "%+v", c)
		require.NoError(t, errors.Join(img.Close(), Remove(dir)))
	}
}
