package robotenv

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
)

// The old and the new files are on different file systems, so writing the new ones syncs no removal.
func TestAPowerCutDoesNotRestoreARemovedSecret(t *testing.T) {
	spare, cut := durabletest.Battery(t)
	dir := t.TempDir()
	s := Open(dir, spare, slog.New(slog.DiscardHandler))
	save := func(secret string) string {
		values := map[string]string{"TOKEN": secret}
		return s.Save(Config{Robot: "r07", Values: values, Secrets: []string{"TOKEN"}}, values, Reader{}).File
	}
	obstacle := filepath.Join(dir, Folder)
	require.NoError(t, os.WriteFile(obstacle, nil, 0o600))
	require.Equal(t, filepath.Join(spare, hostFile), save("old"))
	require.NoError(t, os.Remove(obstacle))
	require.Equal(t, filepath.Join(dir, Folder, hostFile), save("new"))

	left, err := os.ReadDir(cut())
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestOtherUsersCannotReadSecrets(t *testing.T) {
	s := Open(t.TempDir(), t.TempDir(), slog.New(slog.DiscardHandler))
	values := map[string]string{"TOKEN": "hunter2"}
	settings := s.Save(Config{Robot: "r07", Values: values, Secrets: []string{"TOKEN"}}, values, Reader{}).File
	for _, path := range []string{settings, filepath.Join(filepath.Dir(settings), lastFile)} {
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.Zero(t, info.Mode()&0o077, path)
	}
}
