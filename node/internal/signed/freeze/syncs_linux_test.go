package freeze

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
)

func TestEachCopyOfTheTokenIsSynced(t *testing.T) {
	dir := t.TempDir()
	f := &file{path: filepath.Join(dir, fileName)}
	require.Equal(t, []string{fileName, "."}, durabletest.Syncs(t, dir, f.open))
	require.Equal(t, []string{fileName, fileName}, durabletest.Syncs(t, dir, func() error { return f.write([]byte("token")) }))
	require.NoError(t, f.close())
}
