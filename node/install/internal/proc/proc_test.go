package proc

import (
	"os/exec"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A process that has reused a PID is never signalled.
func TestReusedPIDIsNeverSignalled(t *testing.T) {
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

// On an overloaded machine, one listing can take longer than killWait, and miss a child that is just starting.
func TestKillReachesAProcessThatASlowListingHasMissed(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sleep", "30")
	require.NoError(t, cmd.Start())
	child := Process{PID: cmd.Process.Pid}
	child.Started, _ = Lookup(child.PID)
	synctest.Test(t, func(t *testing.T) {
		listings := [][]Process{{{PID: child.PID, Started: "a parent that has exited"}}, {child}, nil}
		t.Log(kill(t.Context(), func() (next []Process) { // the child may exit later than the virtual timeout
			time.Sleep(2 * killWait)
			next, listings = listings[0], listings[1:]
			return next
		}))
	})
	require.Error(t, cmd.Wait(), "the child was killed")
}
