//go:build unix

package main

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// tempDir returns a directory without symlinks whose path is short enough for Unix sockets. Slots
// are read-only, so removing it takes two steps.
func tempDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "starlingd")
	require.NoError(t, err)
	dir, err = filepath.EvalSymlinks(dir)
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.IsDir() {
				err = os.Chmod(path, 0o700)
			}
			return err
		}))
		require.NoError(t, os.RemoveAll(dir))
	})
	return dir
}

// needProc skips the test on systems without /proc.
func needProc(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("looks at processes in /proc, which only linux has")
	}
}

// robot is a starlingd process with its own directory and payload. Tests start and kill it
// repeatedly.
type robot struct {
	*api.Client
	t    *testing.T
	name string
	dir  string

	cmd  *exec.Cmd     // of the last start; nil before the first
	done chan struct{} // closed when the process has exited
	from int64         // offset in the log of the last start
}

// robotConfig is the complete configuration of a robot. It allows for a slow payload start on a
// loaded machine.
const robotConfig = `dir: state
name: %[1]s
join: %[2]s
profile: local
listen: {gossip: "127.0.0.1:0", bulk: "127.0.0.1:0", control: "127.0.0.1:0"}
components:
  app:
    grace: 1s
    min_healthy: 1s
    healthy_deadline: 60s
    probes: [{name: health, file: health, contains: ok, every: 100ms, fail_after: 2, start_after: 30s}]
`

// newRobot writes the configuration of a robot that joins with the invite.
func newRobot(t *testing.T, dir, name, invite string) *robot {
	r := &robot{t: t, name: name, dir: filepath.Join(dir, name)}
	require.NoError(t, os.MkdirAll(r.dir, 0o700))
	require.NoError(t, os.WriteFile(r.file("robot.yaml"), fmt.Appendf(nil, robotConfig, name, strconv.Quote(invite)), 0o600))
	r.Client = api.Dial(r.file("state", "api.sock"))
	t.Cleanup(func() {
		r.kill()
		r.killPayloads()
		r.Close()
		require.Empty(t, r.payloads(), "payloads of %s left behind", name)
		if t.Failed() {
			t.Logf("log of %s:\n%s", name, lastLines(r.log(0), 120))
		}
	})
	return r
}

func (r *robot) file(parts ...string) string {
	return filepath.Join(append([]string{r.dir}, parts...)...)
}

// log returns the daemon's log from the given offset.
func (r *robot) log(from int64) string {
	data, err := os.ReadFile(r.file("log"))
	if err != nil {
		return err.Error()
	}
	return string(data[min(from, int64(len(data))):])
}

// said reports whether the daemon has logged text since its last start.
func (r *robot) said(text string) bool { return strings.Contains(r.log(r.from), text) }

func lastLines(text string, n int) string {
	lines := strings.SplitAfter(text, "\n")
	return strings.Join(lines[max(len(lines)-n, 0):], "")
}

// start starts the daemon. It stops itself at failPoint, unless that is empty.
func (r *robot) start(failPoint string) {
	out, err := os.OpenFile(r.file("log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	require.NoError(r.t, err)
	defer out.Close()
	info, err := out.Stat()
	require.NoError(r.t, err)
	r.from = info.Size()
	r.cmd = starlingd("--config", r.file("robot.yaml"))
	r.cmd.Env = append(r.cmd.Env, failPointEnv+"="+failPoint)
	r.cmd.Stdout, r.cmd.Stderr = out, out
	require.NoError(r.t, r.cmd.Start())
	done := make(chan struct{})
	r.done = done
	go func(c *exec.Cmd) {
		_ = c.Wait() // the log shows how it exited
		close(done)
	}(r.cmd)
}

// starlingd returns a command that runs this test binary as starlingd, so that races and panics are
// detected as in any other test.
func starlingd(args ...string) *exec.Cmd {
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append(os.Environ(), "STARLINGD_TEST_MAIN=1")
	return cmd
}

// kill ends the daemon alone with SIGKILL.
func (r *robot) kill() {
	if r.cmd == nil {
		return
	}
	_ = r.cmd.Process.Kill() // it may have exited already
	<-r.done
}

func (r *robot) ended() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// stopped reports whether all threads of the daemon are stopped.
func (r *robot) stopped() bool {
	tasks, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", r.cmd.Process.Pid))
	if err != nil {
		return false
	}
	return !slices.ContainsFunc(tasks, func(e os.DirEntry) bool {
		pid, err := strconv.Atoi(e.Name())
		s, ok := readStat(pid)
		return err == nil && (!ok || s.state != "T")
	})
}

// status returns the daemon's status, or nil if it does not respond, as at a fail point.
func (r *robot) status(ctx context.Context) *node.Status {
	if r.ended() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	s, err := r.Status(ctx)
	if err != nil {
		return nil
	}
	return s
}

// stat holds fields of /proc/PID/stat (proc_pid_stat(5)).
type stat struct {
	state   string
	session int
}

func readStat(pid int) (stat, bool) {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return stat{}, false
	}
	f := strings.Fields(string(data[bytes.LastIndexByte(data, ')')+1:]))
	if len(f) < 4 {
		return stat{}, false
	}
	session, err := strconv.Atoi(f[3])
	return stat{f[0], session}, err == nil
}

// payload is a session of processes that was started from a slot.
type payload struct {
	pid     int    // session ID
	slot    string // directory
	version string
}

// payloads returns all payloads that run from the robot's slots. Normally there is one.
func (r *robot) payloads() []payload {
	if runtime.GOOS != "linux" {
		return nil
	}
	entries, err := os.ReadDir("/proc")
	require.NoError(r.t, err)
	var out []payload
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		dir, err := os.Readlink(filepath.Join("/proc", e.Name(), "cwd")) // fails for processes that have exited
		if err != nil || filepath.Dir(dir) != r.file("state", "slots", "app") {
			continue
		}
		s, ok := readStat(pid)
		if !ok || slices.ContainsFunc(out, func(p payload) bool { return p.pid == s.session }) {
			continue
		}
		p := payload{pid: s.session, slot: dir}
		for _, kv := range environ(pid) {
			if v, ok := strings.CutPrefix(kv, "STARLING_VERSION="); ok {
				p.version = v
			}
		}
		out = append(out, p)
	}
	return out
}

// environ returns the environment of a process. It retries if that is empty, as it briefly is
// during exec.
func environ(pid int) []string {
	for deadline := time.Now().Add(testTimeout); time.Now().Before(deadline); runtime.Gosched() {
		data, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
		if len(data) > 0 {
			return strings.Split(string(data), "\x00")
		}
		if s, ok := readStat(pid); err != nil || !ok || s.state == "Z" {
			break // the process has exited
		}
	}
	return nil
}

// payload returns the robot's only payload. It fails the test if there are two.
func (r *robot) payload() (payload, bool) {
	all := r.payloads()
	require.LessOrEqual(r.t, len(all), 1, "%s: two payloads at once: %v", r.name, all)
	if len(all) == 0 {
		return payload{}, false
	}
	return all[0], true
}

// killPayloads kills everything that runs from the robot's slots, as a power cut would.
func (r *robot) killPayloads() {
	for _, p := range r.payloads() {
		_ = syscall.Kill(-p.pid, syscall.SIGKILL) // it may have exited already
	}
	deadline := time.Now().Add(testTimeout)
	for len(r.payloads()) > 0 && time.Now().Before(deadline) {
		runtime.Gosched()
	}
}
