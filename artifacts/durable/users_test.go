package durable

import (
	"bytes"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// os.WriteFile may leave an empty file after a power cut, so a node uses it only for files that it
// can afford to lose.
func TestNodesWriteTheirStateDurably(t *testing.T) {
	module := os.DirFS("../..")
	var users []string
	for _, top := range []string{"artifacts", "consensus", "gossip", "node"} {
		require.NoError(t, fs.WalkDir(module, top, func(path string, d fs.DirEntry, err error) error {
			if err == nil && slices.Contains([]string{"bench", "durabletest", "testdata", "vector"}, d.Name()) {
				return fs.SkipDir
			}
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := fs.ReadFile(module, path)
			if bytes.Contains(source, []byte("os.WriteFile")) {
				users = append(users, path)
			}
			return err
		}))
	}
	require.Equal(t, []string{
		"node/install/internal/command/account.go",
		"node/install/internal/databackup/backups.go",
		"node/install/internal/unit/service.go",
		"node/install/internal/unit/supervisor.go",
		"node/install/logs.go",
		"node/install/process.go",
		"node/internal/inspect/logruns/logruns.go",
		"node/internal/inspect/logtimes/logtimes.go",
		"node/internal/machine/systemd/files.go",
		"node/internal/robot/selfupdate/freeze.go",
		"node/operator/fleetconfig.go",
		"node/robot/robot.go",
	}, users, "use durable.WriteFile, or add the file to this list")
}
