package install

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/proc"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/internal/machine/systemd"
	"github.com/starling-swarm/starling/node/update"
)

// startService starts the payload as a transient systemd service.
func (d *DirSlot) startService(ctx context.Context, l *launch) (*process, error) {
	out, logAt, err := d.openLog()
	if err != nil {
		return nil, err
	}
	if err := out.Close(); err != nil {
		return nil, err
	}
	spec := unit.ServiceSpec{
		Component: d.component, Dir: l.dir, Argv: l.argv, Environment: d.config.environmentFile(ctx, d.environ(l)), LogFile: out.Name(), Grace: d.grace(l.Slot),
		Overrides: d.cfg.Service, Account: l.as, Settings: l.settings, Devices: devicesOf(l.settings),
	}
	if c := l.compose; c != nil {
		spec.StopScript, spec.Grace, spec.Properties = c.StopScript(spec.Grace), c.StopTimeout(spec.Grace), c.ShutdownProperties(d.service.Name)
	} else if sig := killSignal(l.settings, l.argv, l.dir); sig != "" {
		spec.Properties = []string{"KillSignal=" + sig}
	}
	s, err := d.service.Start(ctx, spec)
	if err != nil {
		return nil, err
	}
	p := d.serviceProcess(s, l.Slot, logAt)
	p.program = l.argv[0]
	return p, nil
}

// serviceProcess returns the main process of the payload's service and writes the pid file. The
// process may have exited already.
func (d *DirSlot) serviceProcess(s unit.State, slot update.Slot, logAt int64) *process {
	pid := int(s.Number("ExecMainPID"))
	started, _ := proc.Lookup(pid)
	p := newProcess(pid, started, slot, nil)
	p.unit, p.invocation, p.logAt = d.service.Name, s["InvocationID"], logAt
	d.recordPid(p)
	return p
}

// stopReason describes a manual stop and how to undo it. The text suggests "starling program start"
// and not "systemctl start", because a stopped transient service no longer exists.
func (d *DirSlot) stopReason() string { return ByHand + ": starling program start " + d.component }

// Turns reports stops and restarts of the service through systemctl.
func (d *DirSlot) Turns() <-chan Turn { return d.turns }

// Stopping reports whether a manual stop of the service is in progress or in effect.
func (d *DirSlot) Stopping(context.Context) bool { return d.service.Stopping() }

// Allow clears the record of a manual stop, so that the driver may start the service again.
func (d *DirSlot) Allow(context.Context) error { return d.service.Allow() }

// handleManualAction reports whether p's service was stopped or restarted manually, and if so sends
// a Turn. s is the service's state after p exited.
func (d *DirSlot) handleManualAction(ctx context.Context, p *process, s unit.State) bool {
	t := Turn{Slot: p.Slot, On: s.RestartedSince(p.invocation)}
	if p.isDropped() || !t.On && !d.Stopping(ctx) {
		return false
	}
	if !t.On {
		t.Reason = d.stopReason()
		d.service.ResetFailed(ctx) // otherwise "systemctl start" would run it unmonitored
		if err := d.containers.StopCompose(ctx); err != nil {
			d.log.Error("containers are still running although their service was stopped", "err", err)
		}
	} else {
		next := d.serviceProcess(s, p.Slot, p.logAt)
		d.mu.Lock()
		if d.current == p {
			d.current, p = next, next
			sendLatest(d.toWatch, next)
		}
		d.mu.Unlock()
	}
	select {
	case d.turns <- t:
	case <-p.dropped:
	case <-ctx.Done():
	}
	return true
}

var _ Attended = (*DirSlot)(nil)

// oldestSystemd is the first version that supports Type=exec and appending output to a file.
const oldestSystemd = 240

// ErrOldSystemd is wrapped by CheckSystemd if systemd is too old. Use the zero Launcher then.
var ErrOldSystemd = errors.New("this systemd is too old to run programs as services")

// CheckSystemd returns an error if SystemdLauncher cannot use this machine's systemd. The calling
// process must run as root.
func CheckSystemd(ctx context.Context) error {
	v, err := systemd.Version(ctx)
	if err == nil && v < oldestSystemd {
		err = fmt.Errorf("%w: found version %d, need %d or later", ErrOldSystemd, v, oldestSystemd)
	}
	return err
}

// A Launcher starts all processes of a component: its payload, probes, hooks, scripts and container
// engine commands. The zero value starts them as child processes, each in its own process group.
type Launcher struct{ impl command.Launcher }

// Sweep kills commands left behind by daemons that have died, so that a script never runs
// concurrently with its retry.
func (l Launcher) Sweep(ctx context.Context) error { return l.impl.Sweep(ctx) }

// Tell runs a command in dir in the same way as a hook. The command receives input as JSON on
// stdin. Its environment is this process's environment plus env. The error is a *ScriptError, which
// wraps ErrLater if the command requests a retry.
func (l Launcher) Tell(ctx context.Context, argv []string, dir string, env []string, input any, timeout time.Duration) error {
	c := command.Script{Name: argv[0], Argv: argv, Dir: dir, Env: env, Input: input, Timeout: timeout, Launcher: l.impl}
	_, err := c.Run(ctx)
	return err
}

// SystemdLauncher returns a Launcher that starts each process as a transient systemd service, which
// does not inherit this process's cgroup, limits or sandbox. dir is the component's directory.
func SystemdLauncher(component, dir string) Launcher {
	return Launcher{command.NewSystemdLauncher(component, dir)}
}

const (
	// MaxStderr is how many bytes at the end of a script's standard error are kept.
	MaxStderr = command.MaxStderr
	// MaxStdout is how many bytes of a script's standard output are read.
	MaxStdout = command.MaxStdout
	// DefaultScriptTimeout is how long a script may run unless configured otherwise.
	DefaultScriptTimeout = command.DefaultScriptTimeout
)
