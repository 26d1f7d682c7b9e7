package install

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
	"strconv"
	"strings"
	"syscall"

	"github.com/starling-swarm/starling/node/internal/procgroup"
	"github.com/starling-swarm/starling/node/internal/systemd"
)

// oldestSystemd is the first that has Type=exec, and appends output to a file.
const oldestSystemd = 240

// ErrOldSystemd is wrapped by CheckSystemd: use the zero Launcher.
var ErrOldSystemd = errors.New("this systemd is too old to run programs as services")

// CheckSystemd says why the systemd of this machine cannot be a Launcher. Only root may ask.
func CheckSystemd(ctx context.Context) error {
	v, err := systemd.Version(ctx)
	if err == nil && v < oldestSystemd {
		err = fmt.Errorf("%w: it has version %d, and %d can", ErrOldSystemd, v, oldestSystemd)
	}
	return err
}

// A Launcher starts everything of a component: its payload, probes, hooks and scripts, and the commands of a
// container engine. The zero Launcher starts them as children of this process, each in a process group.
type Launcher struct {
	name string // after which services are called; empty without systemd
}

// SystemdLauncher has PID 1 start each as a transient service, which has nothing of this process's cgroup,
// limits or sandbox. dir is the component's folder.
func SystemdLauncher(component, dir string) Launcher { return Launcher{placeName(component, dir)} }

// placeName is "nav-3fa9c1". Other nodes on this machine have others.
func placeName(component, dir string) string {
	sum := sha256.Sum256([]byte(dir))
	return component + "-" + hex.EncodeToString(sum[:3])
}

func (l Launcher) services() bool { return l.name != "" }

// calls begins the name of each service that runs a job; the number of the process that waits for it follows.
func (l Launcher) calls() string { return "starling-call-" + l.name + "-" }

// Sweep ends the commands of daemons that have died, so that no script runs beside its repetition.
func (l Launcher) Sweep(ctx context.Context) error {
	if !l.services() {
		return nil
	}
	units, err := systemd.Units(ctx, l.calls()+"*")
	for _, unit := range units {
		caller, _, _ := strings.Cut(strings.TrimPrefix(unit, l.calls()), "-")
		pid, foreign := strconv.Atoi(caller)
		if _, waits := lookAt(pid); foreign == nil && !waits {
			err = errors.Join(err, systemd.Remove(ctx, unit))
		}
	}
	return err
}

// A job is a command that runs to its end.
type job struct {
	argv           []string
	dir            string   // empty is ours
	env            []string // beside the environment of this process
	as             account
	quiet          bool      // it runs every few seconds: the journal is not told
	stdin          io.Reader // may be nil
	stdout, stderr io.Writer
}

// run returns when the job and its process group have ended: that is killed after it, or when ctx ends. An error of the
// command's own has an exitCode; one of systemd's wraps systemd.ErrManager.
func (l Launcher) run(ctx context.Context, j job) error {
	j.env = append(environ(notForPayloads...), j.env...)
	if l.services() {
		return l.runService(ctx, j)
	}
	cmd := exec.CommandContext(ctx, j.argv[0], j.argv[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = j.dir, j.env, j.stdin, j.stdout, j.stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Credential: j.as.credential()}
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

func (l Launcher) runService(ctx context.Context, j job) error {
	dir, err := filepath.Abs(j.dir)
	if err != nil {
		return err
	}
	if _, err := os.Stat(dir); err != nil {
		return err
	}
	program := j.argv[0]
	if strings.Contains(program, "/") && !filepath.IsAbs(program) {
		program = filepath.Join(dir, program)
	}
	if program, err = exec.LookPath(program); err != nil {
		return err
	}
	if j.stdin == nil {
		j.stdin = strings.NewReader("")
	}
	c := systemd.Command{
		Unit:        fmt.Sprintf("%s%d-%s.service", l.calls(), os.Getpid(), strings.ToLower(rand.Text()[:10])),
		Description: "Starling calls " + filepath.Base(program), Argv: append([]string{program}, j.argv[1:]...),
		Dir: dir, Env: j.env, User: j.as.user, Groups: j.as.groupNumbers(), Quiet: j.quiet, Stdin: j.stdin, Stdout: j.stdout, Stderr: j.stderr,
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
