package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// openTerminal opens a pseudoterminal, and returns the user's end and the command's end.
func openTerminal(t *testing.T) (person, command *os.File) {
	person, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("no pseudo terminals here: %v", err)
	}
	t.Cleanup(func() { person.Close() })
	fd := int(person.Fd())
	require.NoError(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	require.NoError(t, err)
	command, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { command.Close() })
	return person, command
}

// echoes reports whether a terminal echoes its input.
func echoes(t *testing.T, f *os.File) bool {
	state, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	require.NoError(t, err)
	return state.Lflag&unix.ECHO != 0
}

// Ctrl-C at any prompt ends the command without side effects, and restores the terminal's echo.
func TestCtrlCEndsEveryPrompt(t *testing.T) {
	dir := t.TempDir()
	env := []string{"HOME=" + dir, "PATH=" + os.Getenv("PATH"), "STARLING_TEST_ROOT=" + dir}
	made := exec.CommandContext(t.Context(), "starling", "init", "orchard", "--dir", filepath.Join(dir, "op"), "--profile", "local")
	made.Env = append(env, "STARLING_PASSPHRASE=correct horse")
	out, err := made.CombinedOutput()
	require.NoError(t, err, "%s", out)
	for name, c := range map[string]struct {
		asks string
		args []string
	}{
		"new passphrase": {"New passphrase", []string{"init", "vineyard", "--dir", filepath.Join(dir, "new")}},
		"passphrase":     {"Passphrase for", []string{"agent", "--dir", filepath.Join(dir, "op")}},
	} {
		t.Run(name, func(t *testing.T) {
			person, terminal := openTerminal(t)
			cmd := exec.CommandContext(t.Context(), "starling", c.args...)
			cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = env, terminal, terminal, terminal
			cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
			require.NoError(t, cmd.Start())
			ended := make(chan error, 1)
			go func() { ended <- cmd.Wait() }()

			seen, one := []byte{}, make([]byte, 1)
			for !bytes.Contains(seen, []byte(c.asks)) {
				if _, err := io.ReadFull(person, one); err != nil {
					require.NoError(t, err, "%s", seen)
				}
				seen = append(seen, one...)
			}
			require.Eventually(t, func() bool { return !echoes(t, terminal) }, time.Minute, time.Millisecond, "it reads a passphrase")
			_, err := person.WriteString("\x03")
			require.NoError(t, err)
			select {
			case <-ended:
			case <-time.After(30 * time.Second):
				require.NoError(t, cmd.Process.Kill())
				require.Fail(t, "it still asks", "%s", seen)
			}
			require.Equal(t, 130, cmd.ProcessState.ExitCode())
			require.True(t, echoes(t, terminal))
		})
	}
	require.NoDirExists(t, filepath.Join(dir, "new"))
}
