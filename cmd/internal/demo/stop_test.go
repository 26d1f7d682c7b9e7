package demo

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStopSparesAProcessThatHasReusedAPID(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "starling-demo-1")
	require.NoError(t, os.Mkdir(dir, 0o700))
	start := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-c", "echo; read line"}, args...)...)
		_, err := cmd.StdinPipe()
		require.NoError(t, err)
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		_, err = out.Read(make([]byte, 1))
		require.NoError(t, err)
		return cmd
	}
	endedBy := func(cmd *exec.Cmd) syscall.Signal {
		require.NoError(t, cmd.Process.Kill())
		require.Error(t, cmd.Wait())
		return cmd.ProcessState.Sys().(syscall.WaitStatus).Signal()
	}
	node, other := start("agent", "--dir", dir+"/home"), start("agent", "--dir", dir+"2/home")
	data, err := json.Marshal(PIDFile{Pids: []int{node.Process.Pid, other.Process.Pid}})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "pids"), data, 0o600))

	var out strings.Builder
	require.NoError(t, Stop(dir, &out))
	require.Equal(t, syscall.SIGTERM, endedBy(node))
	require.Equal(t, syscall.SIGKILL, endedBy(other))
	require.Contains(t, out.String(), "Stopped 1 node and")
}
