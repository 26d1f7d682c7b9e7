package discovery

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLastRelaysAreSavedAfterAFailedWrite(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "state")
	require.NoError(t, os.WriteFile(dir, nil, 0o600))
	l := &LastRelays{path: filepath.Join(dir, "relays"), dirty: true}
	require.Error(t, l.save())

	require.NoError(t, os.Remove(dir))
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, l.save())
	require.FileExists(t, l.path)
}
