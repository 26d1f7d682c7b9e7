package maintenance

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

// A power loss can leave partly written files in any directory. Sweep removes them, but keeps the
// files of applications and users.
func TestANodeSweepsWhatAPowerCutLeft(t *testing.T) {
	dir := statedir.Dir(t.TempDir())
	Sweep(dir, clustertest.Log) // an empty state directory
	stays := []string{"orders", "docs/plan/ab", "state/app/record", "state/app/record.tmp", "slots/app/data/.map.17", ".bashrc", "invites/1.json"}
	goes := []string{".orders.17", ".peers.4294967295", "docs/plan/.ab.18446744073709551615", "state/app/.journal-a.3", "images/.ab.journal.5", "raft/.probe.9", "invites/.1.json.4", "slots/app/.gate.4"}
	for _, name := range append(goes, stays...) {
		require.NoError(t, os.MkdirAll(filepath.Dir(dir.Path(name)), 0o700))
		require.NoError(t, os.WriteFile(dir.Path(name), nil, 0o600))
	}
	Sweep(dir, clustertest.Log)
	for _, name := range goes {
		require.NoFileExists(t, dir.Path(name))
	}
	for _, name := range stays {
		require.FileExists(t, dir.Path(name))
	}
}
