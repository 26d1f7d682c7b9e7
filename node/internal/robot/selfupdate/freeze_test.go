package selfupdate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

func TestTheFreezeServiceFollowsTheCommittedVersion(t *testing.T) {
	if !exists("/proc/self/exe") {
		t.Skip("needs /proc")
	}
	self, err := os.Executable()
	require.NoError(t, err)
	f := &FreezeService{Config: Config{Home: Home{Dir: statedir.Dir(t.TempDir()), Rescue: "/usr/bin/starlingd"}, File: "/etc/100% robot.yaml"}, UnitDir: t.TempDir()}
	pid, file, restarts, broken := 0, f.File, 0, false
	f.Systemctl = func(_ context.Context, args ...string) ([]byte, error) {
		if args[0] == "try-restart" {
			if restarts++; broken && exists(f.dropIn()) {
				return nil, errors.New("exit status 1")
			}
		}
		return fmt.Appendf(nil, "MainPID=%d\nExecStart={ argv[]=starlingd --config %s --freeze-service ; }\n", pid, file), nil
	}
	follow := func(wantRestarts int, wantDropIn bool, why string) {
		t.Helper()
		restarts = 0
		require.Equal(t, broken, f.Follow(t.Context()) != nil, why)
		require.Equal(t, wantRestarts, restarts, why)
		require.Equal(t, wantDropIn, exists(f.dropIn()), why)
	}
	f.Program = f.path("b", manifest.AgentProgram)
	require.NoError(t, os.MkdirAll(filepath.Dir(f.Program), 0o755))
	require.NoError(t, os.Symlink(self, f.Program))
	follow(0, false, "the version is on trial")

	require.NoError(t, os.Symlink("b", f.path("committed")))
	file = "/etc/other.yaml"
	follow(0, false, "the service belongs to another node")
	file = f.File
	follow(1, true, "the version is committed")
	text, err := os.ReadFile(f.dropIn())
	require.NoError(t, err)
	require.Contains(t, string(text), `committed/starlingd" "/usr/bin/starlingd" "--config" "/etc/100%% robot.yaml" "--freeze-service"`)

	pid = os.Getpid()
	follow(0, true, "the service runs it")
	pid, broken = 0, true
	follow(2, false, "it does not start")
	broken = false
	follow(1, true, "a later attempt")
	f.Program = f.Rescue
	follow(1, false, "the rescue daemon has taken over")
}
