package proc

import (
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A process that has reused a PID is never signalled.
func TestASignalIsNotForStrangers(t *testing.T) {
	for _, ours := range []bool{false, true} {
		cat := exec.CommandContext(t.Context(), "cat")
		in, err := cat.StdinPipe()
		require.NoError(t, err)
		require.NoError(t, cat.Start())
		p := Process{PID: cat.Process.Pid}
		p.Started, _ = Lookup(p.PID)
		if !ours {
			p.Started += "0"
		}
		p.signal(syscall.SIGKILL)
		require.NoError(t, in.Close())
		require.Equal(t, ours, cat.Wait() != nil, "else it ends well")
	}
}

func TestTerminateKillsAfterTheGracePeriod(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "trap '' TERM; echo up; exec sleep 600")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	_, err = out.Read(make([]byte, 3))
	require.NoError(t, err)
	require.NoError(t, Terminate(t.Context(), 0, exitPollInterval, func() []Process { return Session(cmd.Process.Pid) }))
	require.EqualError(t, cmd.Wait(), "signal: killed")
}
