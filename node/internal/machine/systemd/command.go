package systemd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/godbus/dbus/v5"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/node/internal/machine/procgroup"
)

const (
	// removeTimeout limits the cleanup of a command, which also runs after its context has expired.
	removeTimeout = 10 * time.Second
	// logErr is LOG_ERR of syslog(3). systemd logs nothing less severe about a quiet command.
	logErr = int32(3)
	// exited is CLD_EXITED of waitid(2), which means that no signal ended the process.
	exited = 1
)

// A Command is a program that systemd runs to completion as a transient service. It does not
// inherit this process's cgroup, limits or sandbox. Its process group is killed when it exits;
// other process groups survive.
type Command struct {
	Unit        string // unique name of the service
	Description string
	Argv        []string // Argv[0] is an absolute path
	Dir         string   // absolute
	Env         []string
	User        string // empty means root
	Groups      []string
	// Quiet keeps the start and exit of a frequent command out of the journal.
	Quiet bool
	// The streams must not be nil.
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// An ExitError describes a command that exited unsuccessfully.
type ExitError struct {
	Code   int // -1 if a signal ended the command
	Signal syscall.Signal
}

// Error uses the same wording as os/exec.
func (e *ExitError) Error() string {
	if e.Code < 0 {
		return "signal: " + e.Signal.String()
	}
	return fmt.Sprintf("exit status %d", e.Code)
}

// ExitCode returns Code.
func (e *ExitError) ExitCode() int { return e.Code }

// Run returns nil only if the command was observed to exit with 0. Otherwise it returns an
// *ExitError, an error that wraps ErrManager, or ctx's error. Cancelling ctx kills the command.
func (c *Command) Run(ctx context.Context) error {
	p, err := openPipes(c.Stdin, c.Stdout, c.Stderr)
	if err != nil {
		return fmt.Errorf("%w: %v", ErrManager, err)
	}
	defer p.close()
	err = c.run(ctx, p)
	if err != nil && ctx.Err() != nil {
		err = ctx.Err()
	}
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout)
	defer cancel()
	if left := Remove(ending, c.Unit); left != nil && ctx.Err() != nil { // otherwise only an empty unit remains, which Units finds
		return fmt.Errorf("%w, and the command may still be running: %v", ctx.Err(), left)
	}
	return err
}

func (c *Command) run(ctx context.Context, p *pipes) error {
	m, err := dial(ctx, c.Unit)
	if err != nil {
		return err
	}
	defer func() { m.close() }()
	if err := c.start(ctx, m, p); err != nil {
		return fmt.Errorf("%w: %v", ErrManager, err)
	}
	for {
		if over, err := m.result(c.Unit); over {
			return err
		}
		select {
		case <-m.changed:
			continue
		case <-m.lost():
		}
		if !async.Sleep(ctx, redialDelay) {
			return ctx.Err()
		}
		if again, err := dial(ctx, c.Unit); err == nil { // on failure, the lost connection triggers another attempt
			m = again
		}
	}
}

type property struct {
	Name  string
	Value any
}

// start creates the systemd service that runs the command. The service remains after the command
// exits, so that systemd keeps the exit status. The service never enters the failed state, so a
// failing probe does not make the system "degraded".
func (c *Command) start(ctx context.Context, m *manager, p *pipes) error {
	environment, omitted := Environment(ctx, c.Env, Version)
	if omitted != nil { // a rollback script or an alert command must still run
		if _, err := fmt.Fprintf(p.theirs[2], "starling: variable not set: %v\n", omitted); err != nil {
			return err
		}
	}
	files, err := WriteFiles(c.Unit, "", c.Argv, environment)
	if err != nil {
		return err
	}
	type exec struct {
		Path    string
		Argv    []string
		MayFail bool
	}
	type file struct {
		Path     string
		Optional bool
	}
	all := []property{
		{"Description", c.Description}, {"ExecStart", []exec{{Shell, []string{Shell, files.Script}, true}}},
		{"WorkingDirectory", c.Dir}, {"EnvironmentFiles", []file{{files.Environment, false}}},
		{"RemainAfterExit", true}, {"CollectMode", "inactive-or-failed"}, {"IgnoreSIGPIPE", false},
		{"KillMode", "process"}, {"KillSignal", int32(syscall.SIGKILL)},
		{"DefaultDependencies", false}, // allow it to run during shutdown
		{"StandardInputFileDescriptor", dbus.UnixFD(p.theirs[0].Fd())},
		{"StandardOutputFileDescriptor", dbus.UnixFD(p.theirs[1].Fd())},
		{"StandardErrorFileDescriptor", dbus.UnixFD(p.theirs[2].Fd())},
	}
	if end, ok := ctx.Deadline(); ok { // enforces the deadline even if this process dies
		all = append(all, property{"RuntimeMaxUSec", uint64((max(time.Until(end), 0) + removeTimeout).Microseconds())})
	}
	if c.Quiet {
		all = append(all, property{"LogLevelMax", logErr})
	}
	if c.User != "" {
		all = append(all, property{"User", c.User})
	}
	if len(c.Groups) > 0 {
		all = append(all, property{"SupplementaryGroups", c.Groups})
	}
	var noOthers []struct {
		Name       string
		Properties []property
	}
	return m.call("StartTransientUnit", c.Unit, "fail", all, noOthers).Err
}

// result reports whether a command has finished, and its error. It kills the process group of a
// finished command.
func (m *manager) result(unit string) (over bool, err error) {
	var state string
	var job []any // job ID (0 for none) and object path
	var code, status int32
	var pid uint32
	err = errors.Join(m.get(unit, "Unit.Job", &job), m.get(unit, "Unit.SubState", &state))
	if err == nil && state == "exited" {
		err = errors.Join(m.get(unit, "Service.ExecMainPID", &pid), m.get(unit, "Service.ExecMainStatus", &status), m.get(unit, "Service.ExecMainCode", &code))
	}
	var refusal dbus.Error
	switch {
	case errors.As(err, &refusal):
		return true, fmt.Errorf("%w: %v", ErrManager, refusal)
	case err != nil:
		m.close() // the caller reconnects and queries again
		return false, nil
	case state == "dead" && job[0] == uint32(0) || state == "failed" || state == "exited" && code == 0:
		return true, fmt.Errorf("%w has stopped %s", ErrManager, unit)
	case state != "exited":
		return false, nil
	}
	procgroup.End(int(pid))
	switch {
	case code != exited:
		return true, &ExitError{Code: -1, Signal: syscall.Signal(status)}
	case status != 0:
		return true, &ExitError{Code: int(status)}
	}
	return true, nil
}

// Remove kills a Command if it is still running, and unloads its service.
func Remove(ctx context.Context, unit string) error {
	if err := FilesOf(unit).remove(); err != nil {
		return err
	}
	m, err := dial(ctx)
	if err != nil {
		return err
	}
	defer m.close()
	var pid uint32
	if err = m.get(unit, "Service.MainPID", &pid); err == nil {
		procgroup.End(int(pid))
		err = m.call("StopUnit", unit, "replace").Err
	}
	var refusal dbus.Error
	if err != nil && (!errors.As(err, &refusal) || refusal.Name != destination+".NoSuchUnit") {
		return fmt.Errorf("%w: %v", ErrManager, err)
	}
	return nil
}

// Units returns the names of the active units that match a pattern, such as "starling-*".
func Units(ctx context.Context, pattern string) (names []string, err error) {
	m, err := dial(ctx)
	if err != nil {
		return nil, err
	}
	defer m.close()
	var all [][]any
	if err := m.call("ListUnitsByPatterns", []string{"active", "activating"}, []string{pattern}).Store(&all); err != nil {
		return nil, fmt.Errorf("%w: %v", ErrManager, err)
	}
	return lists.Map(all, func(unit []any) string { return fmt.Sprint(unit[0]) }), nil
}

// drainTimeout is how long processes that a command left behind may keep its output open.
const drainTimeout = time.Second

// pipes are the standard input, output and error of a command, in this order.
type pipes struct {
	ours, theirs [3]*os.File
	readers      sync.WaitGroup
}

// openPipes creates the pipes for a command's standard input, output and error. Until close is
// called, it copies the reader to the command's input, and the command's output to the two writers.
// Copy errors are ignored. They occur when the command does not read all input or leaves processes
// behind, and the command's exit status shows whether that matters.
func openPipes(in io.Reader, out, errOut io.Writer) (*pipes, error) {
	p := &pipes{}
	for i := range p.ours {
		var err error
		if p.ours[i], p.theirs[i], err = os.Pipe(); err != nil {
			p.close()
			return nil, err
		}
	}
	p.ours[0], p.theirs[0] = p.theirs[0], p.ours[0]
	go func() { // ends at EOF, or at the first write after close
		_, _ = io.Copy(p.ours[0], in)
		p.ours[0].Close()
	}()
	if out == errOut { // share one pipe, to preserve the order of the output
		p.theirs[2].Close()
		p.theirs[2] = p.theirs[1]
	}
	p.readers.Go(func() { _, _ = io.Copy(out, p.ours[1]) })
	p.readers.Go(func() { _, _ = io.Copy(errOut, p.ours[2]) })
	return p, nil
}

// close waits until all output is copied, and closes the pipes.
func (p *pipes) close() {
	for i := range p.ours {
		p.theirs[i].Close()
		_ = p.ours[i].SetDeadline(time.Now().Add(drainTimeout)) // fails only for a closed pipe
	}
	p.readers.Wait()
	for _, f := range p.ours {
		f.Close()
	}
}
