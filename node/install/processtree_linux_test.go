package install

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/node/install/internal/proc"
	"github.com/starling-swarm/starling/node/update"
)

// ended waits until a process has ended.
func (r robot) ended(pid int) {
	r.t.Helper()
	for ctx := bounded(r.t); running(pid); {
		require.NoError(r.t, ctx.Err(), "process %d still runs", pid)
	}
}

// A stale pid file names the ID of an unrelated session whose leader has exited, as a daemon's
// does.
func TestUnrelatedSessionIsNotKilled(t *testing.T) {
	out, err := exec.CommandContext(bounded(t), "setsid", "-f", "-w", "sh", "-c", "sleep 300 >/dev/null 2>&1 </dev/null & echo $$ $!").Output()
	require.NoError(t, err)
	sid, stranger, _ := strings.Cut(strings.TrimSpace(string(out)), " ")
	pid, err := strconv.Atoi(stranger)
	require.NoError(t, err)
	defer func() { require.NoError(t, syscall.Kill(pid, syscall.SIGKILL)) }()
	leader, err := strconv.Atoi(sid)
	require.NoError(t, err)
	r := robot{t: t, root: t.TempDir()}
	r.ended(leader)
	self, _ := proc.Lookup(os.Getpid())
	boot, _, _ := strings.Cut(self, "/")
	for name, started := range map[string]string{"another boot": "f00/1234", "this boot": boot + "/1234"} {
		d := r.driver()
		require.NoError(t, os.WriteFile(d.pidPath(), []byte(`{"pid":`+sid+`,"started":"`+started+`","slot":"a"}`), 0o644))
		found, err := d.Find(bounded(t))
		require.NoError(t, err)
		require.False(t, found.Running, name)
		require.NoError(t, d.Stop(bounded(t)))
		require.True(t, running(pid), "%s: a stranger was killed", name)
	}
}

// Whatever happens to the pid file, the running payload is found and no second one starts.
func TestThePayloadIsFoundWithoutItsPidFile(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	require.NoError(t, d.Activate(bounded(t), r.write(update.B, ready), false))
	pid := r.up()
	require.True(t, proc.LeadsSession(pid), "a Ctrl-C at the daemon's terminal is not for it")
	for name, damage := range map[string]func(string) error{
		"gone": os.Remove, "empty": func(path string) error { return os.Truncate(path, 0) },
		"rotten": func(path string) error { return os.WriteFile(path, []byte("rotten"), 0o644) },
		"of a boot before": func(path string) error {
			return os.WriteFile(path, []byte(`{"pid":4711,"started":"f00/1","slot":"a"}`), 0o644)
		},
		"of somebody else": func(path string) error {
			return os.WriteFile(path, []byte(`{"pid":1,"started":"x","slot":"a"}`), 0o644)
		},
	} {
		require.NoError(t, damage(d.pidPath()), name)
		next := r.driver()
		found, err := next.Find(bounded(t))
		require.NoError(t, err, name)
		require.Equal(t, Found{Linked: true, Link: update.B, Running: true, Slot: update.B}, found, name)
		p, err := next.readPid()
		require.NoError(t, err, name)
		require.Equal(t, pid, p.PID, "the file names it again")
	}
	// A driver that has not called Find stops it before starting another.
	require.NoError(t, os.Remove(d.pidPath()))
	other := r.driver()
	require.NoError(t, other.Start(bounded(t), r.write(update.A, ready)))
	second := r.up()
	require.False(t, running(pid))
	require.True(t, running(second))
}

// If two payloads of one component are running, the one in the current slot is kept.
func TestASecondPayloadIsEnded(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	require.NoError(t, d.Activate(bounded(t), r.write(update.A, ready), false))
	first := r.up()
	p := r.write(update.B, ready)
	l, err := d.prepare(t.Context(), p)
	require.NoError(t, err)
	spawned, err := d.spawn(l)
	require.NoError(t, err)
	second := r.up()
	require.NoError(t, os.Remove(d.pidPath()))
	found, err := r.driver().Find(bounded(t))
	require.NoError(t, err)
	require.Equal(t, update.A, found.Slot)
	require.True(t, running(first))
	require.False(t, running(second))
	spawned.reap()
}

// A payload's descendants are terminated with it and reported, even in a separate session.
func TestDescendantsEndWithThePayload(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	defer r.run(d)()
	helper := `(setsid sh -c '` + strings.ReplaceAll(ready, `"$$"`, `$$`) + `' &) ; `
	require.NoError(t, d.Start(bounded(t), r.write(update.A, helper+"exec sleep 600")))
	pid := r.up()
	require.NoError(t, d.Stop(bounded(t)))
	require.False(t, running(pid))

	require.NoError(t, d.Start(bounded(t), r.write(update.A, "trap 'sleep 600 & exit 0' TERM; "+ready)))
	r.up()
	require.NoError(t, d.Stop(bounded(t)))
	require.Empty(t, d.allProcesses(nil), "what it starts when it is told to end")

	for code, why := range map[int]string{0: "the program daemonized; it must stay in the foreground", 3: ""} {
		require.NoError(t, os.RemoveAll(filepath.Join(r.root, "app", "data", "go")))
		require.NoError(t, d.Start(bounded(t), r.write(update.A, helper+`while [ -e "$STARLING_DATA/up" ] || [ ! -e "$STARLING_DATA/go" ]; do sleep 0.01; done; exit `+strconv.Itoa(code))))
		pid = r.up()
		require.NoError(t, os.WriteFile(filepath.Join(r.root, "app", "data", "go"), nil, 0o644))
		select {
		case e := <-d.Exited():
			require.Equal(t, "exit status "+strconv.Itoa(code), e.Reason)
			require.Equal(t, why, e.Why)
			require.Contains(t, e.Left, "(pid "+strconv.Itoa(pid)+")")
			require.False(t, running(pid), "it ended with the payload")
		case <-bounded(t).Done():
			t.Fatal("its end was not told")
		}
	}
}

// A payload started by an older daemon has no STARLING_PID. The session leader is adopted, with its
// descendants.
func TestAnOlderDaemonsPayloadIsAdopted(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	pid := markedProcess(t, d, "for i in 1 2 3 4 5 6 7 8; do sleep 600 & done; echo up; wait")
	for _, by := range []string{"its environment", "the pid file"} {
		d = r.driver()
		found, err := d.Find(bounded(t))
		require.NoError(t, err)
		require.True(t, found.Running, by)
		require.Equal(t, pid, d.current.PID, by)
		require.Len(t, proc.Session(pid), 9, "by %s", by)
	}
	require.NoError(t, d.Stop(bounded(t)))
	require.Empty(t, proc.Session(pid))
}

// A hook has STARLING_SLOT like a payload, but is neither adopted nor terminated.
func TestHookIsNotAdoptedAsAPayload(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	for _, mark := range []string{"STARLING_POINT=quiesce", "STARLING_VERB=install"} {
		pid := markedProcess(t, d, "echo up; exec sleep 600", mark)
		found, err := d.Find(bounded(t))
		require.NoError(t, err)
		require.False(t, found.Running, mark)
		require.NoError(t, d.Stop(bounded(t)))
		require.True(t, running(pid), mark)
	}
}

// markedProcess runs script in its own session with the environment of a payload in slot a, until
// the test ends. The script must print "up" when it is ready.
func markedProcess(t *testing.T, d *DirSlot, script string, env ...string) (pid int) {
	slot, err := filepath.EvalSymlinks(d.SlotDir(update.A))
	require.NoError(t, err)
	cmd := exec.Command("sh", "-c", script)
	cmd.Env = append(append(os.Environ(), "STARLING_SLOT="+slot), env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited already
		_ = cmd.Wait()
	})
	_, err = out.Read(make([]byte, 3))
	require.NoError(t, err)
	return cmd.Process.Pid
}

// A user may copy the payload's environment into a shell for debugging. That shell is not a
// payload.
func TestUsersShellIsNotAdoptedAsAPayload(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	require.NoError(t, d.Start(bounded(t), r.write(update.A, ready)))
	pid := r.up()
	env, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/environ")
	require.NoError(t, err)
	// The shell's parent is neither this process nor one of its ancestors.
	login := exec.CommandContext(bounded(t), "sh", "-c", `env -i "$@" sh -c 'echo $$; exec sleep 300' & wait`, "login")
	login.Args = append(login.Args, strings.Split(strings.Trim(string(env), "\x00"), "\x00")...)
	login.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, err := login.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, login.Start())
	word := make([]byte, 16)
	n, err := out.Read(word)
	require.NoError(t, err)
	shell, err := strconv.Atoi(strings.TrimSpace(string(word[:n])))
	require.NoError(t, err)
	require.NoError(t, d.Stop(bounded(t)))
	require.False(t, running(pid))
	require.True(t, running(shell), "a person's shell was killed")
	require.NoError(t, syscall.Kill(shell, syscall.SIGKILL))
	require.NoError(t, login.Wait())
}

// A log that has filled the disk does not prevent the next start.
func TestPayloadStartsOnAFullDisk(t *testing.T) {
	dir, fill := durabletest.Disk(t, "8m")
	r := robot{t: t, root: dir}
	d := r.driver()
	d.cfg.LogBytes = 1 << 20
	p := r.write(update.A, ready)
	require.NoError(t, d.Switch(update.A))
	require.NoError(t, os.WriteFile(d.cfg.Log, []byte(strings.Repeat("all work and no play\n", 100<<10)), 0o640))
	fill()
	require.NoError(t, d.Start(bounded(t), p))
	r.up()
	old, err := os.ReadFile(d.cfg.Log + ".1")
	require.NoError(t, err)
	require.Len(t, old, keptOnFull)
	require.True(t, strings.HasSuffix(string(old), "no play\n"))
}

// On a disk that has become read-only, the committed payload starts and is found again.
func TestPayloadStartsOnAReadOnlyDisk(t *testing.T) {
	dir, _ := durabletest.Disk(t, "8m")
	r := robot{t: t, root: dir}
	d := r.driver()
	p := r.write(update.A, "exec sleep 600")
	require.NoError(t, d.Switch(update.A))
	require.NoError(t, d.Start(bounded(t), p))
	require.NoError(t, d.Stop(bounded(t)))
	require.NoError(t, syscall.Mount("", dir, "", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""))
	require.ErrorIs(t, os.WriteFile(filepath.Join(dir, "x"), nil, fs.ModePerm), syscall.EROFS)

	next := r.driver()
	require.NoError(t, next.Start(bounded(t), p))
	for ctx := bounded(t); ; { // the payload cannot write its ready file
		if slices.ContainsFunc(proc.Payloads(next.slotDirs()), func(p proc.Process) bool { return p.PID == next.current.PID && p.Main == p.PID }) {
			break
		}
		require.NoError(t, ctx.Err())
	}
	found, err := r.driver().Find(bounded(t))
	require.NoError(t, err)
	require.True(t, found.Running, "no pid file says so")
	require.NoError(t, next.Stop(bounded(t)))
}
