package robotenv

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
)

// On a full disk, the new files go to the spare directory, so nothing else syncs the removal.
func TestAPowerCutDoesNotRestoreARemovedSecret(t *testing.T) {
	dir, cut := durabletest.Battery(t)
	s := Open(dir, t.TempDir(), slog.New(slog.DiscardHandler))
	save := func(secret string) Config {
		values := map[string]string{"TOKEN": secret}
		return s.Save(Config{Robot: "r07", Values: values, Secrets: []string{"TOKEN"}}, values, Reader{})
	}
	old := save("old").File
	require.Equal(t, filepath.Join(dir, Folder, hostFile), old)

	filler, err := os.Create(filepath.Join(dir, "filler"))
	require.NoError(t, err)
	for part := make([]byte, 1<<20); len(part) > 0; {
		if _, err := filler.Write(part); err != nil {
			part = part[:len(part)/2]
			require.NoError(t, filler.Sync())
		}
	}
	require.NoError(t, filler.Close())
	require.NotEqual(t, old, save("new").File)

	after := cut()
	require.FileExists(t, filepath.Join(after, "filler"))
	require.NoFileExists(t, filepath.Join(after, Folder, hostFile))
	require.NoFileExists(t, filepath.Join(after, Folder, lastFile))
}
