package recordfile

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/node/update"
)

func TestSaveSyncsTheRecordAndThenItsDirectory(t *testing.T) {
	dir := t.TempDir()
	synced := durabletest.Syncs(t, dir, func() error { return New(filepath.Join(dir, "record"), "app").Save(update.NewRecord("app")) })
	require.Equal(t, []string{"record.tmp", "."}, synced)
}
