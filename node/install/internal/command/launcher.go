// Package command runs commands that are expected to finish, such as hooks, probes and container
// engine calls. Each runs as a child process or as a transient systemd service.
package command

import (
	"cmp"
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
	"github.com/starling-swarm/starling/node/install/internal/robotenv"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/internal/machine/procenv"
	"github.com/starling-swarm/starling/node/internal/machine/procgroup"
	"github.com/starling-swarm/starling/node/internal/machine/systemd"
)

// A Launcher selects how commands are started. The zero value starts them as child processes, each
// in its own process group.
type Launcher struct {
	name string // part of the service names; empty without systemd
}

// NewSystemdLauncher returns a Launcher that starts each command as a transient service. dir is the
// component's directory.
func NewSystemdLauncher(component, dir string) Launcher {
	return Launcher{InstanceName(component, dir)}
}

// InstanceName returns a name such as "nav-3fa9c1", which is unique among the nodes on this
// machine.
func InstanceName(component, dir string) string {
	sum := sha256.Sum256([]byte(dir))
	return component + "-" + hex.EncodeToString(sum[:3])
}

// UsesSystemd reports whether l starts processes as systemd services.
func UsesSystemd(l Launcher) bool { return l.name != "" }

// calls returns the name prefix of the transient services that run jobs. In a full name, the prefix
// is followed by the PID of the process that waits for the job.
func (l Launcher) calls() string { return "starling-call-" + l.name + "-" }

// Sweep implements install.Launcher.Sweep.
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

// A Job is a command that runs to completion.
type Job struct {
	Argv           []string
	Dir            string   // empty means the current directory
	Env            []string // added to this process's environment
	Account        Account
	Quiet          bool      // keeps a frequent command out of the journal
	Stdin          io.Reader // may be nil
	Stdout, Stderr io.Writer
}

// Run runs j and waits for its process group, which is killed when the command exits or ctx is
// cancelled. If the command failed, the error has an ExitCode method. If systemd failed, the error
// wraps systemd.ErrManager.
//
// If ctx carries a redact.Redactor, it is applied to Stderr, and to Stdout if that is the same writer.
func Run(ctx context.Context, l Launcher, j Job) error {
	if secrets := redact.FromContext(ctx); secrets != nil && j.Stderr != nil {
		redacted := secrets.Writer(j.Stderr)
		defer redacted.Close() //nolint:errcheck // callers collect the output in memory
		if j.Stdout == j.Stderr {
			j.Stdout = redacted
		}
		j.Stderr = redacted
	}
	j.Env = slices.Concat(Environ(SystemdVariables...), j.home(), j.Env)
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

// home returns a HOME for a job that cannot use this process's, because the job runs as another
// user or because systemd has set none. ROS tools fail if they cannot write to ~/.ros. A probe gets
// $STARLING_DATA, as its payload does.
func (j Job) home() []string {
	if j.Account.UID == 0 && os.Getenv("HOME") != "" {
		return nil
	}
	for _, kv := range j.Env {
		if data, ok := strings.CutPrefix(kv, "STARLING_DATA="); ok && j.Account.UID != 0 {
			return []string{"HOME=" + data}
		}
	}
	if home := HomeOf(cmp.Or(j.Account.User, strconv.Itoa(os.Getuid()))); home != "" {
		return []string{"HOME=" + home}
	}
	return nil
}

// Unset returns those NAME=value pairs of defaults whose names are absent from env.
func Unset(defaults, env []string) []string {
	return slices.DeleteFunc(slices.Clone(defaults), func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		return slices.ContainsFunc(env, func(set string) bool { return strings.HasPrefix(set, name+"=") })
	})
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

// exitCode returns the exit code in err, or -1 if it has none.
func exitCode(err error) int {
	var exit interface{ ExitCode() int }
	if errors.As(err, &exit) {
		return exit.ExitCode()
	}
	return -1
}

// Environ returns this process's environment without the named variables, the operator's
// passphrase, variables that would pass for a robot's identity, and those of an embedding program.
func Environ(without ...string) []string {
	return slices.DeleteFunc(procenv.Inherited(), func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		return name == "STARLING_PASSPHRASE" || robotenv.Reserved(name) || slices.Contains(without, name)
	})
}

// SystemdVariables lists the variables that describe this process's own service. Child processes
// must not inherit them.
var SystemdVariables = []string{"NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC", "LISTEN_FDS", "LISTEN_PID", "LISTEN_FDNAMES", "PWD",
	"INVOCATION_ID", "JOURNAL_STREAM", "SYSTEMD_EXEC_PID", "MEMORY_PRESSURE_WATCH", "MEMORY_PRESSURE_WRITE"}
