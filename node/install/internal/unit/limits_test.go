package unit

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

func TestSwapIsDisabledUnderCgroupV1(t *testing.T) {
	mount, limits := t.TempDir(), manifest.Limits{MemoryBytes: 64 << 20}
	require.Empty(t, noSwapCommand(limits, mount), "cgroup v2")

	const service = `/system.slice/nav\x2d1.service`
	require.NoError(t, os.MkdirAll(mount+service, 0o755))
	require.NoError(t, os.WriteFile(mount+"/memory.swappiness", []byte("60\n"), 0o644))
	require.Empty(t, noSwapCommand(manifest.Limits{Tasks: 9}, mount))

	runIn := func(group string) (output, swappiness string) {
		self := filepath.Join(t.TempDir(), "cgroup")
		require.NoError(t, os.WriteFile(self, []byte("5:pids:/a.service\n4:memory:"+group+"\n"), 0o644))
		line := strings.NewReplacer("$$", "$", "/proc/self/cgroup", self).Replace(noSwapCommand(limits, mount))
		out, err := exec.CommandContext(t.Context(), "sh", "-c", line).CombinedOutput()
		require.NoError(t, err)
		value, err := os.ReadFile(mount + group + "/memory.swappiness")
		require.NoError(t, err)
		return string(out), string(value)
	}
	output, swappiness := runIn(service)
	require.Empty(t, output)
	require.Equal(t, "0\n", swappiness)

	output, swappiness = runIn("/")
	require.Contains(t, output, "cannot disable swap")
	require.Equal(t, "60\n", swappiness, "a shared cgroup is left alone")
}
