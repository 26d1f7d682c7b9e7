// Package command runs commands that are expected to finish, such as hooks, probes and container
// engine calls. Each runs as a child process or as a transient systemd service.
package command

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/starling-swarm/starling/node/install/internal/proc"
	"github.com/starling-swarm/starling/node/internal/procgroup"
	"github.com/starling-swarm/starling/node/internal/systemd"
)

// A Launcher starts everything of a component: its payload, probes, hooks and scripts, and the commands of a
// container engine. The zero Launcher starts them as children of this process, each in a process group.
type Launcher struct {
	name string // after which services are called; empty without systemd
}

// SystemdLauncher has PID 1 start each as a transient service, which has nothing of this process's cgroup,
// limits or sandbox. dir is the component's folder.
func NewSystemdLauncher(component, dir string) Launcher {
	return Launcher{InstanceName(component, dir)}
}

// placeName is "nav-3fa9c1". Other nodes on this machine have others.
func InstanceName(component, dir string) string {
	sum := sha256.Sum256([]byte(dir))
	return component + "-" + hex.EncodeToString(sum[:3])
}

// UsesSystemd reports whether l starts processes as systemd services.
func UsesSystemd(l Launcher) bool { return l.name != "" }

// calls begins the name of each service that runs a job; the number of the process that waits for it follows.
func (l Launcher) calls() string { return "starling-call-" + l.name + "-" }

// Sweep ends the commands of daemons that have died, so that no script runs beside its repetition.
func (l Launcher) Sweep(ctx context.Context) error {
	if !UsesSystemd(l) {
		return nil
	}
	units, err := systemd.Units(ctx, l.calls()+"*")
	for _, unit := range units {
		caller, _, _ := strings.Cut(strings.TrimPrefix(unit, l.calls()), "-")
		pid, foreign := strconv.Atoi(caller)
		if _, waits := proc.Lookup(pid); foreign == nil && !waits {
			err = errors.Join(err, systemd.Remove(ctx, unit))
		}
	}
	return err
}

// A job is a command that runs to its end.
type Job struct {
	Argv           []string
	Dir            string   // empty is ours
	Env            []string // beside the environment of this process
	Account        Account
	Quiet          bool      // it runs every few seconds: the journal is not told
	Stdin          io.Reader // may be nil
	Stdout, Stderr io.Writer
}

// run returns when the job and its process group have ended: that is killed after it, or when ctx ends. An error of the
// command's own has an exitCode; one of systemd's wraps systemd.ErrManager.
func Run(ctx context.Context, l Launcher, j Job) error {
	j.Env = append(Environ(SystemdVariables...), j.Env...)
	if UsesSystemd(l) {
		return l.runService(ctx, j)
	}
	cmd := exec.CommandContext(ctx, j.Argv[0], j.Argv[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = j.Dir, j.Env, j.Stdin, j.Stdout, j.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Credential: j.Account.Credential()}
	cmd.Cancel = func() error { return procgroup.Kill(cmd.Process.Pid) }
	cmd.WaitDelay = waitDelay
	err := cmd.Run()
	if cmd.Process != nil {
		procgroup.End(cmd.Process.Pid)
	}
	if errors.Is(err, exec.ErrWaitDelay) && ctx.Err() == nil {
		return nil
	}
	return err
}

func (l Launcher) runService(ctx context.Context, j Job) error {
	dir, err := filepath.Abs(j.Dir)
	if err != nil {
		return err
	}
	if _, err := os.Stat(dir); err != nil {
		return err
	}
	program := j.Argv[0]
	if strings.Contains(program, "/") && !filepath.IsAbs(program) {
		program = filepath.Join(dir, program)
	}
	if program, err = exec.LookPath(program); err != nil {
		return err
	}
	if j.Stdin == nil {
		j.Stdin = strings.NewReader("")
	}
	c := systemd.Command{
		Unit:        fmt.Sprintf("%s%d-%s.service", l.calls(), os.Getpid(), strings.ToLower(rand.Text()[:10])),
		Description: "Starling calls " + filepath.Base(program), Argv: append([]string{program}, j.Argv[1:]...),
		Dir: dir, Env: j.Env, User: j.Account.User, Groups: j.Account.GroupIDs(), Quiet: j.Quiet, Stdin: j.Stdin, Stdout: j.Stdout, Stderr: j.Stderr,
	}
	return c.Run(ctx)
}

// exitCode is what a job has ended with; -1 if err does not say.
func exitCode(err error) int {
	var exit interface{ ExitCode() int }
	if errors.As(err, &exit) {
		return exit.ExitCode()
	}
	return -1
}

// environ is the environment of this process without some variables, and without what opens an operator's
// keys.
func Environ(without ...string) []string {
	return slices.DeleteFunc(os.Environ(), func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		return name == "STARLING_PASSPHRASE" || slices.Contains(without, name)
	})
}

// notForPayloads is what systemd says to this process alone.
var SystemdVariables = []string{"NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC", "LISTEN_FDS", "LISTEN_PID", "LISTEN_FDNAMES", "PWD",
	"INVOCATION_ID", "JOURNAL_STREAM", "SYSTEMD_EXEC_PID", "MEMORY_PRESSURE_WATCH", "MEMORY_PRESSURE_WRITE"}
