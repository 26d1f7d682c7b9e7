package install

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/internal/machine/procgroup"
	"github.com/starling-swarm/starling/node/internal/machine/systemd"
)

func TestLauncherRunsCommands(t *testing.T) { calls(t, Launcher{}) }

func shell(t *testing.T, by Launcher, script string, args ...string) (string, error) {
	c := command.Script{Name: "s", Argv: append([]string{"sh", "-c", script, "sh"}, args...), Dir: "/usr", Env: []string{"ODD=a \"$b\"\n%i"}, Input: 7, Launcher: by.impl, Quiet: true}
	out, err := c.Run(bounded(t))
	return strings.TrimSpace(string(out)), err
}

// calls checks the behaviour that scripts can rely on with any Launcher.
func calls(t *testing.T, by Launcher) {
	out, err := shell(t, by, `cat; pwd; printf '%s|' "$ODD" "$@"`, "$HOME", "${HOME}", "100%i", "", "';")
	require.NoError(t, err)
	require.Equal(t, "7\n/usr\na \"$b\"\n%i|$HOME|${HOME}|100%i||';|", out)
	for script, want := range map[string]string{
		"echo no fix >&2; exit 3": "s: exit status 3: no fix", "exit 21": "s: retry later", "exit 22": "s: unsafe now", "kill $$": "s: signal: terminated",
	} {
		_, err := shell(t, by, script)
		require.EqualError(t, err, want)
	}
	number := func(text string) int {
		pid, err := strconv.Atoi(strings.TrimSpace(text))
		require.NoError(t, err)
		return pid
	}
	ends := func(pid int) { require.False(t, running(pid), "the next call would find it") }
	out, err = shell(t, by, "sleep 600 >/dev/null 2>&1 & echo $!")
	require.NoError(t, err)
	ends(number(out))

	if _, err := exec.LookPath("setsid"); err == nil { // a driver script starts its program this way
		out, err = shell(t, by, `echo $(setsid sh -c 'echo $$; exec sleep 600 >/dev/null 2>&1' &)`)
		require.NoError(t, err)
		require.True(t, running(number(out)))
		require.NoError(t, procgroup.Kill(number(out)))
	}

	file := filepath.Join(t.TempDir(), "pid")
	ctx, cancel := context.WithCancel(bounded(t))
	defer cancel()
	done := make(chan error, 1)
	go func() {
		_, err := (&command.Script{Argv: []string{"sh", "-c", `sleep 600 & echo $! >"$0.new"; mv "$0.new" "$0"; wait`, file}, Launcher: by.impl}).Run(ctx)
		done <- err
	}()
	require.Eventually(t, func() bool { return !fsutil.Missing(file) }, testTimeout, 10*time.Millisecond)
	cancel()
	require.ErrorIs(t, next(t, done), context.Canceled)
	pid, err := os.ReadFile(file)
	require.NoError(t, err)
	ends(number(string(pid)))
}

func TestSystemdLauncherRunsAndSweepsCommands(t *testing.T) {
	needSystemd(t)
	require.NoError(t, CheckSystemd(bounded(t)))
	dir := t.TempDir()
	by, prefix := SystemdLauncher("app", dir), "starling-call-"+command.InstanceName("app", dir)+"-"
	calls(t, by)
	out, err := shell(t, by, "echo $PPID; cat /proc/self/cgroup")
	require.NoError(t, err)
	require.Regexp(t, `(?s)^1\n.*/starling-call-app-`, out)

	_, err = shell(t, by, "systemctl daemon-reload && systemctl daemon-reexec && exit 3")
	require.EqualError(t, err, "s: exit status 3", "systemd is updated meanwhile")
	_, err = shell(t, by, `systemctl stop "$1*"`, prefix)
	require.ErrorIs(t, err, ErrLater, "a hook that somebody stops has not consented")

	// Start a command whose caller has died. No process has this PID.
	require.NoError(t, exec.Command("systemd-run", "--unit="+prefix+"99999999-x", "sleep", "600").Run())
	require.NoError(t, by.Sweep(bounded(t)))
	require.Eventually(t, func() bool {
		left, err := systemd.Units(t.Context(), prefix+"*")
		return err == nil && len(left) == 0
	}, testTimeout, 50*time.Millisecond)
	files, err := filepath.Glob(filepath.Join(systemd.RunDir, prefix+"*"))
	require.NoError(t, err)
	require.Empty(t, files)
}

// BenchmarkCall measures one check of a command probe.
func BenchmarkCall(b *testing.B) {
	for name, by := range map[string]Launcher{"child": {}, "service": SystemdLauncher("app", b.TempDir())} {
		b.Run(name, func(b *testing.B) {
			if command.UsesSystemd(by.impl) {
				needSystemd(b)
			}
			for b.Loop() {
				require.NoError(b, ExecProbe{Argv: []string{"true"}, Launcher: by}.Probe(b.Context()))
			}
		})
	}
}
