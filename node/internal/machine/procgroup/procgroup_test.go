package procgroup

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEndWaitsUntilTheGroupReleasesItsLocks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	for range 30 {
		lock, err := os.Create(path)
		require.NoError(t, err)
		require.NoError(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), "the group before still holds it")
		cmd := exec.Command("sh", "-c", "sleep 600 & sleep 600 &")
		cmd.ExtraFiles, cmd.SysProcAttr = []*os.File{lock}, &syscall.SysProcAttr{Setpgid: true}
		require.NoError(t, cmd.Run())
		require.NoError(t, lock.Close())
		require.True(t, groupAlive(cmd.Process.Pid))
		End(cmd.Process.Pid)
	}
}

func TestZombieDoesNotKeepAGroupAlive(t *testing.T) {
	if _, err := os.Stat("/proc/self/stat"); err != nil {
		t.Skip("only /proc tells")
	}
	cmd := exec.Command("sleep", "600")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, cmd.Start())
	End(cmd.Process.Pid)
	require.False(t, groupAlive(cmd.Process.Pid))
	require.EqualError(t, cmd.Wait(), "signal: killed")
	require.ErrorIs(t, Kill(cmd.Process.Pid), os.ErrProcessDone)
}
